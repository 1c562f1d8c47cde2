package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/hostopts"
	"github.com/hyroute/hyroute/internal/pemfile"
	"github.com/hyroute/hyroute/internal/textfile"
	"github.com/hyroute/hyroute/stubs"
)

// defaultNode is the URL at which `hyroute serve` listens by default.
const defaultNode = "ws://localhost:8080/ws"

// connection holds the flags with which the client commands create a runtime and connect it to a node.
type connection struct {
	login                                  loginFlags
	node, domain, name, key, module, trace string
	store, policy, encryption              string
	relayOnly, loopback, syncStore         bool
	nodes, pins                            map[string]string
	stderr                                 func() io.Writer

	internal hostopts.Connect
}

func nodeFlag(c *cobra.Command, node *string) {
	c.Flags().StringVar(node, "node", defaultNode,
		"WebSocket `URL` of the node; for a cluster, several separated by commas")
}

func (conn *connection) flags(c *cobra.Command, name string) {
	conn.stderr = c.ErrOrStderr
	conn.login.flags(c)
	f := c.Flags()
	nodeFlag(c, &conn.node)
	f.StringVar(&conn.domain, "domain", "", "the node's `domain`, if it differs from the host in --node")
	f.StringToStringVar(&conn.nodes, "nodes", nil, "other domains to allow, as `domain=URL` of their node")
	f.Lookup("nodes").DefValue = "" // otherwise the help shows [] as the default
	f.StringVar(&conn.name, name, "", "`name` of this program: the last part of its address (default: the key's fingerprint)")
	f.StringVar(&conn.key, "key", "", "key `file`, created if missing; the same key gives the same address (default: a new key)")
	f.StringVar(&conn.store, "store", "", "`directory` for the key, pending messages and session state; the next run resumes from it, even after a crash")
	f.BoolVar(&conn.syncStore, "sync", false, "with --store: sync every write to disk, to survive a power failure")
	f.StringVar(&conn.encryption, "encryption", "",
		"end-to-end encryption `mode`: prefer, require or off (default: all but plain JSON is encrypted)")
	f.StringToStringVar(&conn.pins, "pin", nil, "bind a name to a runtime, as `name=fingerprint`; repeatable")
	f.Lookup("pin").DefValue = ""
	f.BoolVar(&conn.relayOnly, "relay-only", false, "make no direct connections")
	f.BoolVar(&conn.loopback, "loopback", false, "make direct connections over the loopback interface only")
	f.StringVar(&conn.policy, "policy", "", "policy `file` that restricts messages and paths (docs/policy.md)")
	f.StringVar(&conn.module, "module", "", "run the core from this WebAssembly `file` instead of the built-in one")
	f.StringVar(&conn.trace, "trace", "", "record the core's input and output in this `file`, for hyroute replay")
}

// connect creates a runtime from the flags. The caller must call closeTrace after closing the runtime.
func (conn *connection) connect(
	ctx context.Context, listener host.Listener,
) (r *host.Runtime, closeTrace func() error, err error) {
	if conn.syncStore && conn.store == "" {
		return nil, nil, usageError{errors.New("--sync requires --store")}
	}
	options := host.Options{
		Name: conn.name, Domain: conn.domain, NoDirect: conn.relayOnly, Loopback: conn.loopback, Listener: listener,
		Nodes: conn.nodes,
		Store: conn.store, SyncStore: conn.syncStore, Encryption: host.Encryption(conn.encryption), Pins: conn.pins,
		Internal: conn.internal,
	}
	if err := conn.login.apply(&options); err != nil {
		return nil, nil, err
	}
	if conn.key != "" {
		if options.Key, err = identity.LoadOrNew(conn.key); err != nil {
			return nil, nil, err
		}
		for _, warning := range pemfile.SingleKeyWarnings(conn.key) {
			fmt.Fprintln(conn.stderr(), "hyroute: warning:", warning)
		}
	}
	if conn.policy != "" {
		rules, err := textfile.Read(conn.policy)
		if err != nil {
			return nil, nil, fmt.Errorf("--policy: %w", err)
		}
		if len(rules) == 0 {
			return nil, nil, fmt.Errorf("--policy: %s is empty; omit the flag to run without rules", conn.policy)
		}
		options.Policy = string(rules)
	}
	if conn.module != "" {
		if options.Module, err = os.ReadFile(conn.module); err != nil {
			return nil, nil, fmt.Errorf("--module: %w", err)
		}
	}
	closeTrace = func() error { return nil }
	if conn.trace != "" {
		f, err := os.Create(conn.trace)
		if err != nil {
			return nil, nil, fmt.Errorf("--trace: %w", err)
		}
		options.Trace = f
		closeTrace = f.Close
	}
	r, err = host.Connect(ctx, conn.node, options)
	if err != nil {
		_ = closeTrace() // the connection error is the one to report
		if ctx.Err() != nil {
			return nil, nil, errInterrupted
		}
		return nil, nil, err
	}
	return r, closeTrace, nil
}

// minFirstDial is how long a command with a very short timeout waits for its node's first answer.
const minFirstDial = 500 * time.Millisecond

// connectWithin is connect for a command with a timeout. It waits for a silent node for half of the timeout, and then
// returns a runtime that keeps dialling. left is the timeout less that wait. It stays positive, so that the runtime can
// report why the node is unreachable.
func (conn *connection) connectWithin(
	ctx context.Context, timeout time.Duration, listener host.Listener,
) (r *host.Runtime, closeTrace func() error, left time.Duration, err error) {
	limit := max(timeout/2, minFirstDial)
	start := time.Now()
	limited := *conn
	limited.internal.FirstDial = limit
	r, closeTrace, err = limited.connect(ctx, listener)
	if time.Since(start) < limit {
		return r, closeTrace, timeout, err
	}
	return r, closeTrace, timeout - timeout/2, err
}

// A nodeWatch tells the user when the connection to the node is lost and restored, to explain why a command is waiting.
type nodeWatch struct {
	url    string
	lost   time.Time
	report func(format string, arguments ...any)

	refused     bool        // the last attempt was refused
	reconnected *time.Timer // reports the reconnection, unless the node refuses again first
}

// refusalWait is how long to wait for another refusal before reporting a reconnection. A connection has the status
// "live" before the node has answered the open request.
const refusalWait = time.Second

func (w *nodeWatch) event(n host.NodeChanged) {
	if w.reconnected != nil {
		fired := !w.reconnected.Stop()
		if fired {
			w.lost = time.Time{}
		}
	}
	w.reconnected = nil
	switch n.Status {
	case "disconnected":
		w.refused = n.Reason == "refused"
		if w.lost.IsZero() {
			w.lost = time.Now()
			if silence, ok := errors.AsType[*stubs.SilenceError](n.Err); ok {
				w.lost = silence.Since
			}
			w.report("the node at %s is unavailable; retrying (%s)", w.url, disconnectReason(n))
		}
	case "failed":
		w.report("the node at %s: %s", w.url, disconnectReason(n))
	case "live":
		away := time.Since(w.lost).Round(time.Second / 10)
		report := func() { w.report("the node is back after %s", away) }
		if w.refused && !w.lost.IsZero() {
			w.reconnected = time.AfterFunc(refusalWait, report)
		} else if !w.lost.IsZero() {
			report()
			w.lost = time.Time{}
		}
	}
}

// problem reports problems with the login token, the store, encryption, the name or a publish address. It ignores
// other problems, because they concern single frames and sessions recover from them.
func (w *nodeWatch) problem(p host.Problem) {
	if strings.Contains(p.Text, "login token") || strings.HasPrefix(p.Text, "store ") ||
		strings.Contains(p.Text, "encryption") || strings.HasPrefix(p.Text, "waiting for the name ") ||
		strings.Contains(p.Text, " is a publish address") || strings.HasPrefix(p.Text, "refusing ") {
		w.report("%s", p.Text)
	}
}

func disconnectReason(n host.NodeChanged) string {
	if n.Err != nil {
		return strings.TrimPrefix(n.Err.Error(), "stubs: ")
	}
	return n.Reason
}
