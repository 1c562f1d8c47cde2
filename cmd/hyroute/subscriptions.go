package main

import (
	"cmp"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/internal/terminal"
	"github.com/hyroute/hyroute/runtime/message"
)

func subscriptionsCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "subscriptions",
		Short: "List, purge or delete durable subscriptions and MQTT sessions",
		Long: "List, purge or delete durable subscriptions and MQTT sessions.\n\n" +
			"SUBSCRIPTION is an ID from 'hyroute subscriptions list', or a name from 'hyroute queues'.",
		Example: "  hyroute subscriptions list 'events.#'\n" +
			"  hyroute subscriptions list --user fleet --client sensor-17\n" +
			"  hyroute subscriptions purge 'topic:///events for feed'\n" +
			"  hyroute subscriptions delete subscription:///4kzxv7mqe2c5ahdn3wyrb6tu",
		Args: argumentCount(0, 0, "one of the commands list, purge and delete"),
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	limit := 0
	purge := changeSubscriptionCommand("purge", &limit, reportCount("Purged"))
	purge.Short = "Delete the waiting messages, and keep the subscription (needs the manage permission)"
	purge.Flags().IntVar(&limit, "limit", 0, "take only the oldest `n` messages")
	remove := changeSubscriptionCommand("delete", &limit, func(c *cobra.Command, a message.DestinationAnswer) error {
		_, err := fmt.Fprintf(c.OutOrStdout(), "Deleted %s with %s\n", terminal.Line(a.At), countMessages(a.Count))
		return err
	})
	remove.Short = "Delete a subscription that has no consumer, with its messages (needs the manage permission)"
	c.AddCommand(listSubscriptionsCommand(), purge, remove)
	return c
}

func listSubscriptionsCommand() *cobra.Command {
	var o listOptions
	c := &cobra.Command{
		Use:   "list [PATTERN]",
		Short: "List the subscriptions whose topics you may browse or manage",
		Args:  argumentCount(0, 1, "at most one pattern of topics, such as 'events.#'"),
		RunE: func(c *cobra.Command, args []string) error {
			answer, err := o.list(c, "subscriptions", cmp.Or(args...))
			switch {
			case err != nil:
				return err
			case o.asJSON:
				return printJSONLines(c.OutOrStdout(), answer.Subscriptions)
			case len(answer.Subscriptions) == 0:
				return o.printNothing(c, "subscriptions", "browse or manage")
			}
			return printSubscriptions(c, answer.Subscriptions)
		},
	}
	o.flags(c)
	return c
}

func printSubscriptions(c *cobra.Command, list []message.SubscriptionState) error {
	w := tabwriter.NewWriter(c.OutOrStdout(), 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, "ID\tWAITING\tHELD\tCONSUMERS\tPROTOCOL\tUSER\tCLIENT\tNAME\tTOPICS")
	for _, s := range list {
		fmt.Fprintf(w, "%s\t%d\t%d\t%d", terminal.Line(s.ID), s.Waiting, s.Held, s.Consumers)
		for _, text := range []string{s.Protocol, s.User, s.Client, s.Name, strings.Join(s.Topics, " ")} {
			fmt.Fprint(w, "\t", cmp.Or(terminal.Line(text), "-"))
		}
		fmt.Fprintln(w)
	}
	return w.Flush()
}

func changeSubscriptionCommand(verb string, limit *int, show answerPrinter) *cobra.Command {
	conn := connection{}
	c := &cobra.Command{
		Use:  verb + " SUBSCRIPTION",
		Args: argumentCount(1, 1, "one subscription; put a name with spaces in quotes"),
		RunE: func(c *cobra.Command, args []string) error {
			if err := checkLimit(c, *limit); err != nil {
				return err
			}
			if !namesSubscription(args[0]) {
				return usageError{fmt.Errorf("%q is neither an ID from 'hyroute subscriptions list', "+
					"nor a subscription's name in 'hyroute queues'", args[0])}
			}
			answer, err := conn.administer(c.Context(), func(s queueService) (message.DestinationAnswer, error) {
				return s.changeSubscription(verb, args[0], *limit)
			})
			if err != nil {
				return err
			}
			return show(c, answer)
		},
	}
	conn.flags(c, "name")
	return c
}
