package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/terminal"
)

// answerTimeout is the timeout for delivering an administrative request, and for the answer to a read-only one.
const answerTimeout = 10 * time.Second

func queuesCommand() *cobra.Command {
	var o listOptions
	c := &cobra.Command{
		Use:   "queues [PATTERN]",
		Short: "List queues, topics and durable subscriptions",
		Long: "List the queues, topics and durable subscriptions that you may browse.\n\n" +
			"WAITING counts messages not yet delivered, HELD those delivered but not yet acknowledged.\n" +
			"A subscription that you may manage is followed by its user and client.\n" +
			"To see why one is growing, use 'hyroute queue'.\n" +
			"To see messages, use 'hyroute peek'; to purge or requeue them, 'hyroute dead-letters'.\n" +
			"To purge or delete a durable subscription, use 'hyroute subscriptions'.",
		Example: "  hyroute queues\n" +
			"  hyroute queues --node wss://example.org/ws --key my.key 'orders.#'",
		Args: argumentCount(0, 1, "at most one pattern, such as 'orders.#'"),
		RunE: func(c *cobra.Command, args []string) error {
			answer, err := o.list(c, "list", cmp.Or(args...))
			switch {
			case err != nil:
				return err
			case o.asJSON:
				return printJSONLines(c.OutOrStdout(), answer.List)
			case len(answer.List) == 0:
				return o.printNothing(c, "queues or topics", "browse")
			}
			return printStates(c, answer.List)
		},
	}
	o.flags(c)
	return c
}

func printStates(c *cobra.Command, list []host.DestinationState) error {
	w := tabwriter.NewWriter(c.OutOrStdout(), 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, "WAITING\tHELD\tCONSUMERS\tNAME")
	uses := map[string]int{}
	for _, s := range list {
		uses[listedName(s)]++
	}
	for _, s := range list {
		name := listedName(s)
		if uses[name] > 1 {
			name = listedNameWithID(s)
		}
		fmt.Fprintf(w, "%d\t%d\t%d\t%s\n", s.Waiting, s.Held, s.Consumers, name+listedOwner(s))
	}
	return w.Flush()
}

func listedName(s host.DestinationState) string {
	if s.Subscription == "" {
		return terminal.Line(s.At)
	}
	return terminal.Line(s.At + " for " + s.Subscription)
}

// listedNameWithID appends the subscription's ID to its name, to distinguish subscriptions that different clients gave
// the same name. Queues and topics have no ID.
func listedNameWithID(s host.DestinationState) string {
	if s.ID == "" {
		return listedName(s)
	}
	return listedName(s) + " (" + terminal.Line(s.ID) + ")"
}

// listedOwner returns the user and client to print after a subscription's name, or "" if the node sent neither.
func listedOwner(s host.DestinationState) (text string) {
	if s.User != "" {
		text += "   user=" + terminal.Line(s.User)
	}
	if s.Client != "" {
		text += "   client=" + terminal.Line(s.Client)
	}
	return text
}

func printJSONLines[T any](w io.Writer, values []T) error {
	for _, value := range values {
		line, err := json.Marshal(value)
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintf(w, "%s\n", terminal.JSON(line)); err != nil {
			return err
		}
	}
	return nil
}
