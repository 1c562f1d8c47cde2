package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/terminal"
)

type explainCall struct {
	node, domain, key string
	json, connect     bool
	timeout           time.Duration
	login             loginFlags
}

func explainCommand() *cobra.Command {
	call := &explainCall{}
	c := &cobra.Command{
		Use:   "explain ADDRESS",
		Short: "Show how a message to an address would be routed",
		Long: "Show, step by step, how a message to an address would be routed. Nothing is sent to it.\n" +
			"With --key, ask the running program that has this key for its current and earlier routes.\n" +
			"With --connect, try a direct connection to its runtime, and show the result or why it failed.\n" +
			"`hyroute listen` agrees to that; other programs need a peer rule (docs/policy.md).",
		Example: "  hyroute explain hyperty://localhost/alice\n" +
			"  hyroute explain hyperty://localhost/alice --key bob.key",
		Args: argumentCount(1, 1, "an address"),
		RunE: func(c *cobra.Command, args []string) error { return call.run(c.Context(), args[0], c.OutOrStdout()) },
	}
	call.login.flags(c)
	f := c.Flags()
	f.StringVar(&call.node, "node", defaultNode, "WebSocket `URL` of the node")
	f.StringVar(&call.domain, "domain", "", "the node's `domain`, if it differs from the host in --node")
	f.StringVar(&call.key, "key", "", "key `file` of the running program to ask (default: the route of a new client)")
	f.BoolVar(&call.connect, "connect", false, "try a direct connection first; this adds up to 20s")
	f.BoolVar(&call.json, "json", false, "print JSON")
	f.DurationVar(&call.timeout, "timeout", 10*time.Second, "how long to wait for the result")
	return c
}

func (call *explainCall) run(ctx context.Context, to string, out io.Writer) error {
	if call.timeout <= 0 {
		return usageError{errors.New("--timeout must be greater than 0")}
	}
	if call.connect && call.key != "" {
		return usageError{errors.New("--connect tries a connection from this command, so it cannot be used with --key")}
	}
	var owner *identity.Key
	if call.key != "" {
		var err error
		if owner, err = identity.Load(call.key); err != nil {
			return err
		}
	}
	conn := connection{node: call.node, domain: call.domain, login: call.login}
	r, _, left, err := conn.connectWithin(ctx, call.timeout, nil)
	if err != nil {
		return err
	}
	within, stop := context.WithTimeout(ctx, left)
	defer stop()
	// Resolving an address needs the node, so wait for the connection, but for only half of the timeout. If the node
	// stays unreachable, the explanation says so.
	soon, enough := context.WithTimeout(within, left/2)
	defer enough()
	notReady := r.Ready(soon)
	if errors.Is(notReady, &host.Error{Code: host.Unauthorized}) {
		return errors.Join(notReady, r.Close())
	}
	var answer host.Explanation
	if owner != nil {
		answer, err = r.ExplainFor(within, owner, to)
	} else {
		answer, err = r.Explain(within, to)
	}
	if call.connect && err == nil && answer.By == "session" {
		answer, err = tryDirect(ctx, r, to, answer.Peer)
	}
	if err = errors.Join(err, r.Close()); err != nil {
		if ctx.Err() != nil {
			return errInterrupted
		}
		return err
	}
	var unknown error // set if the node is unreachable, which makes the command fail
	if answer.Reason == string(host.NoMessageNode) {
		unknown = &host.Error{Code: host.NoMessageNode, To: to, Err: errors.Unwrap(notReady)}
	}
	if call.json {
		text, err := json.Marshal(answer)
		if err == nil {
			_, err = fmt.Fprintf(out, "%s\n", terminal.JSON(text))
		}
		return errors.Join(err, unknown)
	}
	if unknown != nil {
		return unknown
	}
	return printExplanation(out, to, &answer)
}

// directTimeout is how long --connect waits. The core abandons a connection attempt after 15 s.
const directTimeout = 20 * time.Second

// directTestPath is where --connect sends its message, below the peer's URL. A runtime connects only with peers whose
// message it has accepted, so `hyroute listen` listens there.
const directTestPath = "/direct-test"

// tryDirect attempts a direct connection to peer, and explains the route once the attempt has succeeded, failed or
// timed out.
func tryDirect(ctx context.Context, r *host.Runtime, to, peer string) (host.Explanation, error) {
	trying, stop := context.WithTimeout(ctx, directTimeout)
	defer stop()
	events := r.Events(trying)
	r.Post(host.Draft{To: peer + directTestPath, Value: ""}) // any message starts an attempt
	for e := range events {
		path, _ := e.(host.PathChanged)
		if status, _ := e.(host.PeerChanged); path.Path == host.Direct || status.Status == "failed" {
			break
		}
	}
	return r.Explain(ctx, to)
}

// routeTexts maps each value of host.Explanation.By to a description of how the message is routed.
var routeTexts = map[string]string{
	"local":       "to a listener of the same program",
	"session":     "in a session with ",
	"node":        "as JSON, by the node",
	"lookup":      "receiver unknown",
	"application": "undecided: the policy asks the application",
	"none":        "no route",
}

func routeText(by, peer, reason string, path host.Path) string {
	text := routeTexts[by]
	if by == "session" {
		text += peer
	}
	if reason != "" {
		text += " (" + reason + ")"
	}
	if by == "session" && path != "" {
		text += ", by the " + string(path) + " path"
	}
	return text
}

func printExplanation(out io.Writer, to string, explanation *host.Explanation) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n  now: %s", to, routeText(explanation.By, explanation.Peer, explanation.Reason,
		explanation.Path))
	if explanation.Cause != "" {
		b.WriteString(": " + explanation.Cause)
	}
	if explanation.TURN {
		b.WriteString(", through TURN")
	}
	b.WriteByte('\n')
	if explanation.Failure != nil {
		fmt.Fprintf(&b, "  the direct connection failed (%s): %s\n", explanation.Failure.Cause,
			explanation.Failure.Text)
	}
	for _, s := range stepsOf(explanation.By, explanation.Steps) {
		fmt.Fprintf(&b, "    %-6s %s\n", s.numbers, s.text)
	}
	for _, d := range explanation.Earlier {
		path := host.Path("")
		if d.Reason == "" { // a Reason says why the path is not direct
			path = host.Direct
		}
		fmt.Fprintf(&b, "  %s: from %s %s\n", d.At.Local().Format("15:04:05.000"), d.From,
			routeText(d.By, d.Peer, d.Reason, path))
	}
	if explanation.Warning != "" {
		b.WriteString("  warning: " + explanation.Warning + "\n")
	}
	_, err := io.WriteString(out, terminal.Block(b.String()))
	return err
}
