package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/internal/terminal"
)

// A queueRow is a queue or subscription in the HTTP API. Only the answer for one queue has the last fields.
type queueRow struct {
	At, Subscription, ID      string
	Ready, Delayed, Held      int
	Bytes, MemoryBytes        int64
	OldestMs                  int64
	InPerSecond, OutPerSecond float64
	Growing                   bool

	Retrying, Failed int
	DeadLetterQueue  string
	Holders          []holderRow
}

func (q queueRow) name() string {
	if q.Subscription == "" {
		return q.At
	}
	return q.At + " for " + q.Subscription + " (" + q.ID + ")"
}

type holderRow struct {
	Connection, User, Client, Address, Protocol string
	Names                                       []string
	Internal, Offline                           bool
	Held                                        int
	HeldBytes, OldestMs                         int64
}

func (h holderRow) cells() []string {
	oldest := ""
	if h.Held > 0 {
		oldest = inSeconds(h.OldestMs)
	}
	address := h.Address
	switch {
	case h.Offline:
		address = "(offline)"
	case h.Internal:
		address = "(the node)"
	}
	client := cmp.Or(h.Client, strings.Join(h.Names, ","), h.Connection)
	return []string{strconv.Itoa(h.Held), byteSize(h.HeldBytes), oldest, h.User, address, h.Protocol, client}
}

func queueCommand() *cobra.Command {
	var api apiFlags
	c := &cobra.Command{
		Use:   "queue NAME",
		Short: "Show why a queue is growing: its rates, size, age and consumers",
		Long: "Show one queue, or the durable subscription with an ID. The node needs --api or --console.\n\n" +
			"You need the browse permission. You see who a consumer is if you have manage on its $users.ID.\n" +
			"Rates cover the last 10 to 15 seconds. A message is out once it has left for any reason.",
		Example: "  hyroute queue orders\n  hyroute queue 'topic:///news::archive' --json",
		Args:    argumentCount(1, 1, "the name of a queue; 'hyroute queues' lists them"),
		RunE: func(c *cobra.Command, args []string) error {
			if args[0] == "" {
				return usageError{errors.New("the name of the queue must not be empty")}
			}
			var answer json.RawMessage
			var q queueRow
			if err := api.read(c, "queues/"+url.PathEscape(args[0]), &answer, &q); err != nil {
				return err
			}
			if api.asJSON {
				return printJSONLines(c.OutOrStdout(), []json.RawMessage{answer})
			}
			var out bytes.Buffer
			printQueue(&out, q)
			_, err := out.WriteTo(c.OutOrStdout())
			return err
		},
	}
	api.flags(c)
	return c
}

func printQueue(out io.Writer, q queueRow) {
	fmt.Fprint(out, terminal.Line(q.name()))
	if q.Growing {
		fmt.Fprintf(out, " is growing by %.1f messages a second", q.InPerSecond-q.OutPerSecond)
	}
	fmt.Fprintf(out, "\nRates      %.1f in, %.1f out a second\n", q.InPerSecond, q.OutPerSecond)
	fmt.Fprintf(out, "Messages   %d ready, %d held, %d delayed", q.Ready, q.Held, q.Delayed)
	if q.Retrying > 0 {
		fmt.Fprintf(out, " (%d after a failure)", q.Retrying)
	}
	fmt.Fprintf(out, "\nSize       %s, of which %s in memory\n", byteSize(q.Bytes), byteSize(q.MemoryBytes))
	if q.Ready+q.Held+q.Retrying > 0 {
		fmt.Fprintf(out, "Oldest     %s\n", inSeconds(q.OldestMs))
	}
	if q.Failed > 0 {
		fmt.Fprintf(out, "Failed     %d, moved to %s\n", q.Failed, terminal.Line(q.DeadLetterQueue))
	}
	fmt.Fprintln(out)
	if len(q.Holders) == 0 {
		fmt.Fprintln(out, "It has no consumer.")
		return
	}
	_ = printTable(out, []string{"HELD", "SIZE", "HELD FOR", "USER", "ADDRESS", "PROTOCOL", "CLIENT"}, q.Holders)
}
