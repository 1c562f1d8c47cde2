package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/internal/terminal"
	"github.com/hyroute/hyroute/runtime/message"
)

const defaultDeadLetters = "queue:///dead-letters"

// deadLettersCommand returns the dead-letters command. Its subcommands are not under queues, where each would shadow a
// queue of the same name.
func deadLettersCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "dead-letters",
		Short: "Peek at, purge or requeue messages that could not be processed",
		Long: "Peek at, purge or requeue messages that could not be processed.\n\n" +
			"QUEUE defaults to " + defaultDeadLetters + ", and may be any other queue.\n" +
			"purge also takes a durable subscription, as 'hyroute queues' names it.\n" +
			"Messages that a consumer currently holds are left alone.",
		Args: argumentCount(0, 0, "one of the commands peek, purge and requeue"),
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(peekCommand(), purgeCommand(), requeueCommand())
	return c
}

// peekAnyCommand returns the top-level peek, which has no default queue.
func peekAnyCommand() *cobra.Command {
	c := peekCommand()
	c.Use = "peek QUEUE"
	c.Short = "Show a queue's waiting messages without removing them"
	c.Long = c.Short + ". You need the browse permission."
	c.Example = "  hyroute peek orders\n  hyroute peek orders --limit 1 --json"
	c.Args = argumentCount(1, 1, "the name of a queue; 'hyroute queues' lists them")
	return c
}

func peekCommand() *cobra.Command {
	asJSON := false
	request := &message.DestinationRequest{Do: "peek", Limit: 10}
	c := adminCommand(request, func(c *cobra.Command, a message.DestinationAnswer) error {
		var out bytes.Buffer
		if !asJSON {
			for _, m := range a.Messages {
				printQueued(&out, m)
			}
		} else if err := printJSONLines(&out, a.Messages); err != nil {
			return err
		}
		_, err := out.WriteTo(c.OutOrStdout())
		fmt.Fprintf(c.ErrOrStderr(), "Showing %d of %s in %s\n", len(a.Messages), countMessages(a.Count),
			terminal.Line(a.At))
		return err
	})
	c.Short = "Show the oldest messages without removing them (needs the browse permission)"
	c.Flags().BoolVar(&asJSON, "json", false, "print one JSON object per message, with the body in base64")
	return c
}

func purgeCommand() *cobra.Command {
	c := adminCommand(&message.DestinationRequest{Do: "purge"}, reportCount("Purged"))
	c.Short = "Delete messages permanently (needs the manage permission)"
	return c
}

func requeueCommand() *cobra.Command {
	request := &message.DestinationRequest{Do: "requeue"}
	c := adminCommand(request, reportCount("Requeued"))
	c.Short = "Move messages back to where they failed (needs manage, and send on the target)"
	c.Flags().StringVar(&request.Target, "to", "", "move them to this `queue` instead")
	return c
}

// An answerPrinter prints the node's answer.
type answerPrinter func(*cobra.Command, message.DestinationAnswer) error

func reportCount(verb string) answerPrinter {
	return func(c *cobra.Command, a message.DestinationAnswer) error {
		_, err := fmt.Fprintf(c.OutOrStdout(), "%s %s from %s\n", verb, countMessages(a.Count), terminal.Line(a.At))
		return err
	}
}

func countMessages(n int) string {
	if n == 1 {
		return "1 message"
	}
	return fmt.Sprintf("%d messages", n)
}

// adminCommand builds a command that sends one request about a queue.
func adminCommand(request *message.DestinationRequest, show answerPrinter) *cobra.Command {
	conn := connection{}
	c := &cobra.Command{
		Use: request.Do + " [QUEUE]",
		Example: fmt.Sprintf("  hyroute dead-letters %[1]s\n  hyroute dead-letters %[1]s --limit 1 failed-orders",
			request.Do),
		Args: argumentCount(0, 1, "at most one queue, such as dead-letters"),
		RunE: func(c *cobra.Command, args []string) error {
			if err := checkLimit(c, request.Limit); err != nil {
				return err
			}
			if c.Flags().Changed("to") && request.Target == "" {
				return usageError{errors.New("--to needs the name of a queue")}
			}
			request.At = defaultDeadLetters
			if len(args) > 0 {
				request.At = args[0]
			}
			answer, err := conn.administer(c.Context(), func(s queueService) (message.DestinationAnswer, error) {
				answer, err := s.ask(request)
				// The name is tried as a queue first, because a queue may have any name, even that of a subscription.
				if request.Do == "purge" && answer.Error != "" && namesSubscription(request.At) {
					return s.changeSubscription("purge", request.At, request.Limit)
				}
				return answer, err
			})
			if err != nil {
				return err
			}
			return show(c, answer)
		},
	}
	conn.flags(c, "name")
	c.Flags().IntVar(&request.Limit, "limit", request.Limit, "take only the oldest `n` messages")
	return c
}

func checkLimit(c *cobra.Command, limit int) error {
	if c.Flags().Changed("limit") && limit < 1 {
		return usageError{fmt.Errorf("--limit must be at least 1, got %d", limit)}
	}
	return nil
}

// printQueued prints one message. Headers are indented, so that a header cannot be mistaken for the verified user.
func printQueued(w io.Writer, m message.QueuedMessage) {
	for _, field := range [][2]string{
		{"user", m.User}, {"content-type", m.ContentType}, {"reply-to", m.ReplyTo},
		{"correlation-id", m.CorrelationID}, {"group", m.Group}, {"last-value", m.LastValue},
		{"message-id", m.MessageID}, {"type", m.MessageType},
	} {
		if field[1] != "" {
			fmt.Fprintf(w, "%s: %s\n", field[0], terminal.Line(field[1]))
		}
	}
	if m.MessagePriority != nil {
		fmt.Fprintln(w, "priority:", *m.MessagePriority)
	}
	if len(m.Headers) > 0 {
		fmt.Fprintln(w, "headers:")
	}
	for _, h := range m.Headers {
		fmt.Fprintf(w, "  %s: %s\n", terminal.Line(h[0]), terminal.Line(h[1]))
	}
	const maxShown = 1024
	start := m.Body[:min(len(m.Body), maxShown)]
	body := fmt.Sprintf("0x%x", start)
	if m.Text || utf8.Valid(m.Body) {
		body = terminal.Line(strings.ToValidUTF8(string(start), "\uFFFD"))
	}
	if len(start) < m.Size {
		body += "..."
	}
	fmt.Fprintf(w, "body (%d bytes): %s\n\n", m.Size, body)
}
