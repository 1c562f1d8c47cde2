package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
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
}

func (o *connection) flags(c *cobra.Command, name string) {
	o.login.flags(c)
	f := c.Flags()
	f.StringVar(&o.node, "node", defaultNode, "WebSocket `URL` of the Message Node; for a cluster, several separated by commas")
	f.StringVar(&o.domain, "domain", "", "the node's `domain`, if it differs from the host in --node")
	f.StringToStringVar(&o.nodes, "nodes", nil, "other domains to allow, as `domain=URL` of their Message Node")
	f.Lookup("nodes").DefValue = "" // otherwise the help shows [] as the default
	f.StringVar(&o.name, name, "", "`name` of this program: the last part of its address (default: the key's fingerprint)")
	f.StringVar(&o.key, "key", "", "key `file`, created if missing; the same key gives the same address (default: a new key)")
	f.StringVar(&o.store, "store", "", "`directory` for the key, pending messages and session state; the next run resumes from it, even after a crash")
	f.BoolVar(&o.syncStore, "sync", false, "with --store: sync every write to disk, to survive a power failure")
	f.StringVar(&o.encryption, "encryption", "prefer", "end-to-end encryption `mode`: prefer, require or off")
	f.StringToStringVar(&o.pins, "pin", nil, "bind a name to a runtime, as `name=fingerprint`; repeatable")
	f.Lookup("pin").DefValue = ""
	f.BoolVar(&o.relayOnly, "relay-only", false, "make no direct connections")
	f.BoolVar(&o.loopback, "loopback", false, "make direct connections over the loopback interface only")
	f.StringVar(&o.policy, "policy", "", "policy `file` that restricts messages and paths (docs/policy.md)")
	f.StringVar(&o.module, "module", "", "run the core from this WebAssembly `file` instead of the built-in one")
	f.StringVar(&o.trace, "trace", "", "record the core's input and output in this `file`, for hyroute replay")
}

// connect creates a runtime from the flags. The caller must call closeTrace after closing the runtime.
func (o *connection) connect(ctx context.Context, listener host.Listener) (r *host.Runtime, closeTrace func() error, err error) {
	if o.syncStore && o.store == "" {
		return nil, nil, usageError{errors.New("--sync requires --store")}
	}
	options := host.Options{
		Name: o.name, Domain: o.domain, NoDirect: o.relayOnly, Loopback: o.loopback, Listener: listener, Nodes: o.nodes,
		Store: o.store, SyncStore: o.syncStore, Encryption: host.Encryption(o.encryption), Pins: o.pins,
	}
	if err := o.login.apply(&options); err != nil {
		return nil, nil, err
	}
	if o.key != "" {
		if options.Key, err = identity.LoadOrNew(o.key); err != nil {
			return nil, nil, err
		}
	}
	if o.policy != "" {
		rules, err := textfile.Read(o.policy)
		if err != nil {
			return nil, nil, fmt.Errorf("--policy: %w", err)
		}
		if len(rules) == 0 {
			return nil, nil, fmt.Errorf("--policy: %s is empty; omit the flag to run without rules", o.policy)
		}
		options.Policy = string(rules)
	}
	if o.module != "" {
		if options.Module, err = os.ReadFile(o.module); err != nil {
			return nil, nil, fmt.Errorf("--module: %w", err)
		}
	}
	closeTrace = func() error { return nil }
	if o.trace != "" {
		f, err := os.Create(o.trace)
		if err != nil {
			return nil, nil, fmt.Errorf("--trace: %w", err)
		}
		options.Trace = f
		closeTrace = f.Close
	}
	r, err = host.Connect(ctx, o.node, options)
	if err != nil {
		_ = closeTrace() // the connection error is the one to report
		if ctx.Err() != nil {
			return nil, nil, errInterrupted
		}
		return nil, nil, err
	}
	return r, closeTrace, nil
}

// A nodeWatch tells the user when the connection to the node is lost and restored, to explain why a command is waiting.
type nodeWatch struct {
	url  string
	lost time.Time
	say  func(format string, arguments ...any)

	refused bool        // the last attempt was refused
	back    *time.Timer // reports the reconnection, unless the node refuses again first
}

// refusalWait is how long to wait for another refusal before reporting a reconnection. A connection has the status
// "live" before the node has answered the open request.
const refusalWait = time.Second

func (w *nodeWatch) event(n host.NodeChanged) {
	if w.back != nil && !w.back.Stop() {
		w.lost = time.Time{}
	}
	w.back = nil
	switch n.Status {
	case "disconnected":
		w.refused = n.Reason == "refused"
		if w.lost.IsZero() {
			w.lost = time.Now()
			if silence, ok := errors.AsType[*stubs.SilenceError](n.Err); ok {
				w.lost = silence.Since
			}
			w.say("the Message Node at %s is unavailable; retrying (%s)", w.url, reason(n))
		}
	case "failed":
		w.say("the Message Node at %s: %s", w.url, reason(n))
	case "live":
		away := time.Since(w.lost).Round(time.Second / 10)
		report := func() { w.say("the Message Node is back after %s", away) }
		if w.refused && !w.lost.IsZero() {
			w.back = time.AfterFunc(refusalWait, report)
		} else if !w.lost.IsZero() {
			report()
			w.lost = time.Time{}
		}
	}
}

// problem reports problems with the login token, the store or encryption. It ignores other problems, because they
// concern single frames and sessions recover from them.
func (w *nodeWatch) problem(p host.Problem) {
	if strings.Contains(p.Text, "login token") || strings.HasPrefix(p.Text, "store ") ||
		strings.Contains(p.Text, "encryption") {
		w.say("%s", p.Text)
	}
}

func reason(n host.NodeChanged) string {
	if n.Err != nil {
		return strings.TrimPrefix(n.Err.Error(), "stubs: ")
	}
	return n.Reason
}
