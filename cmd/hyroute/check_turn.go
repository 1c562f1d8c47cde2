package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/internal/icecheck"
	"github.com/hyroute/hyroute/internal/terminal"
)

type checkTURNCall struct {
	conn    connection
	json    bool
	timeout time.Duration
}

func checkTURNCommand() *cobra.Command {
	call := &checkTURNCall{}
	c := &cobra.Command{
		Use:   "check-turn",
		Short: "Try the STUN and TURN servers that a node gives its clients",
		Long: "Get the STUN and TURN servers from a node as a client does. Ask each STUN server for this computer's\n" +
			"address, and send data through each TURN server. Run it outside the servers' network.\n" +
			"The exit code is 0 if there is a TURN server, and each URL works at one of its addresses at least.",
		Example: "  hyroute check-turn --node wss://example.org/ws",
		Args:    argumentCount(0, 0, "no arguments"),
		RunE:    func(c *cobra.Command, _ []string) error { return call.run(c.Context(), c.OutOrStdout()) },
	}
	call.conn.stderr = c.ErrOrStderr
	call.conn.login.flags(c)
	nodeFlag(c, &call.conn.node)
	f := c.Flags()
	f.StringVar(&call.conn.domain, "domain", "", "the node's `domain`, if it differs from the host in --node")
	f.StringVar(&call.conn.key, "key", "", "key `file` of a configured user, created if missing (default: a new key)")
	f.BoolVar(&call.json, "json", false, "print JSON")
	f.DurationVar(&call.timeout, "timeout", 5*time.Second, "how long to wait for the node, and for each answer")
	return c
}

func (call *checkTURNCall) run(ctx context.Context, out io.Writer) error {
	if call.timeout <= 0 {
		return usageError{errors.New("--timeout must be greater than 0")}
	}
	results, err := call.check(ctx)
	if ctx.Err() != nil {
		return errInterrupted
	}
	if err != nil {
		return err
	}
	verdict := turnVerdict(results)
	all := append([]icecheck.Result{}, slices.Concat(results...)...)
	if call.json {
		return errors.Join(printTURNJSON(out, all, verdict == nil), verdict)
	}
	return errors.Join(printTURNResults(out, all, verdict == nil), verdict)
}

// check stays connected to the node while it tries the servers, because the node's own TURN server requires that.
func (call *checkTURNCall) check(ctx context.Context) ([][]icecheck.Result, error) {
	lists := make(chan []icecheck.Server, 1)
	call.conn.internal.ReceiveICE = func(servers []icecheck.Server) {
		select {
		case lists <- servers:
		default:
		}
	}
	call.conn.relayOnly = true
	r, _, left, err := call.conn.connectWithin(ctx, call.timeout, nil)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	within, stop := context.WithTimeout(ctx, left)
	defer stop()
	if err := r.Ready(within); err != nil {
		return nil, err
	}
	select {
	case servers := <-lists:
		return icecheck.Check(ctx, servers, call.timeout), nil
	case <-within.Done():
		return nil, errors.New("the node sent no list of servers in time; try a longer --timeout")
	}
}

// turnVerdict returns an error unless there is a TURN server and each URL works. A client tries all addresses of a URL.
func turnVerdict(results [][]icecheck.Result) error {
	failed := 0
	hasTURN := false
	for _, ofURL := range results {
		hasTURN = hasTURN || ofURL[0].Kind == "turn"
		if !slices.ContainsFunc(ofURL, func(r icecheck.Result) bool { return r.OK }) {
			failed++
		}
	}
	var problems []error
	if failed > 0 {
		problems = append(problems, fmt.Errorf("%d of %d STUN and TURN URLs failed", failed, len(results)))
	}
	if !hasTURN {
		const text = "the node names no TURN server; start it with --turn, or name an external one with --ice"
		problems = append(problems, errors.New(text))
	}
	return errors.Join(problems...)
}

func printTURNJSON(out io.Writer, results []icecheck.Result, ok bool) error {
	text, err := json.Marshal(struct {
		OK      bool              `json:"ok"`
		Servers []icecheck.Result `json:"servers"`
	}{ok, results})
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "%s\n", terminal.JSON(text))
	return err
}

func printTURNResults(out io.Writer, results []icecheck.Result, ok bool) error {
	var b strings.Builder
	line := func(format string, arguments ...any) {
		b.WriteString(terminal.Line(fmt.Sprintf(format, arguments...)) + "\n")
	}
	for _, r := range results {
		server := r.URL
		if !strings.Contains(r.URL, r.Address) {
			server += " at " + r.Address
		}
		if r.OK {
			line("%s: works (round trip %.1f ms)", server, r.RTT)
		} else {
			line("%s: FAILED (%s)", server, r.Failure.Cause)
		}
		for _, detail := range turnDetails(r) {
			line("  %s", detail)
		}
	}
	if ok {
		line("TURN works.")
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// turnDetails lists the steps that have worked, and then what has not.
func turnDetails(r icecheck.Result) (lines []string) {
	if r.Mapped != "" {
		lines = append(lines, "it sees this computer as "+r.Mapped)
	}
	if r.Relayed != "" {
		lines = append(lines, "it allocated "+r.Relayed)
	}
	switch r.Path {
	case icecheck.ThroughPort:
		lines = append(lines, "data passed through that port in both directions")
	case icecheck.BetweenAllocations:
		lines = append(lines, "data passed between two allocations in both directions", r.Note)
	}
	if r.Failure != nil {
		lines = append(lines, r.Failure.Text, r.Failure.Remedy)
	}
	return lines
}
