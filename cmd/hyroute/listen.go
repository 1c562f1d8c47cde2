package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/terminal"
)

type listener struct {
	connection
	json, echo bool
	count      uint64
	save       string

	runtime *host.Runtime
	clocks  clocks
	bar     progressBar // also serialises output
	command *cobra.Command
	seen    atomic.Uint64
	stop    context.CancelFunc
	failed  chan struct{} // receives a value when the connection to the node has failed permanently
}

func listenCommand() *cobra.Command {
	l := &listener{}
	c := &cobra.Command{
		Use:   "listen",
		Short: "Listen at an address and print incoming messages",
		Long:  "Listen at an address and print incoming messages. SIGUSR1 prints session statistics and path changes.",
		Example: "  hyroute listen --name alice\n" +
			"  hyroute listen --name alice --save downloads\n" +
			"  hyroute listen --json --echo --key alice.pem",
		Args: argumentCount(0, 0, "no arguments; give a name with --name"),
		RunE: func(c *cobra.Command, _ []string) error {
			l.command = c
			return untilStopped(c.Context(), l.run, func() bool { return l.seen.Load() < l.count })
		},
	}
	l.flags(c, "name")
	c.Flags().BoolVar(&l.json, "json", false, "print JSON lines")
	c.Flags().BoolVar(&l.echo, "echo", false, "send each message back to its sender")
	c.Flags().Uint64Var(&l.count, "count", 0, "exit after this many messages and files (default: never)")
	c.Flags().StringVar(&l.save, "save", "", "accept files and save them in this `folder`; nothing is overwritten")
	return c
}

func (l *listener) run(ctx context.Context) error {
	var saveStream host.StreamHandler
	if l.command.Flags().Changed("save") {
		if l.save == "" {
			return usageError{errors.New("--save needs a folder, such as . for the current one")}
		}
		folder, err := host.OpenSaveFolder(l.save)
		if err != nil {
			return fmt.Errorf("--save: %w", err)
		}
		defer folder.Close()
		l.bar.showOn(l.command.ErrOrStderr())
		saveStream = func(s *host.IncomingStream) error { return l.saveStream(folder, s) }
	}
	r, closeTrace, err := l.connect(ctx, nil)
	if errors.Is(err, errInterrupted) {
		return nil
	}
	if err != nil {
		return err
	}
	if _, err := r.Register(r.URL()+directTestPath, func(*host.Message) {}); err != nil {
		return errors.Join(err, r.Close(), closeTrace())
	}
	l.runtime = r
	l.failed = make(chan struct{}, 1)
	inner, cancel := context.WithCancel(ctx)
	defer cancel()
	l.stop = cancel
	r.HandleStreams(saveStream)
	var running sync.WaitGroup
	running.Go(l.watch)
	err = errors.Join(l.listen(inner), r.Close(), closeTrace())
	running.Wait()
	return err
}

// listen prints the address once it is registered, and prints incoming messages until ctx ends or the runtime fails.
func (l *listener) listen(ctx context.Context) error {
	over := make(chan struct{})
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		<-over
	}()
	go func() {
		defer close(over)
		for m := range l.runtime.Messages(ctx) {
			l.handle(ctx, m) // with a store, the message counts as received only after this call
		}
	}()
	registered := make(chan error, 1)
	go func() { registered <- l.runtime.Ready(ctx) }()
	asked, stop := statsSignals()
	defer stop()
	for {
		select {
		case <-asked:
			l.printStats(ctx)
		case err := <-registered:
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				return err
			}
			l.report()
		case <-l.failed:
			return l.runtime.Ready(ctx)
		case <-over:
			return l.endError(ctx)
		case <-l.runtime.Done():
			return l.endError(ctx)
		}
	}
}

// endError returns the error that ended the stream of messages, or nil if ctx has ended.
func (l *listener) endError(ctx context.Context) error {
	if ctx.Err() != nil {
		return nil
	}
	return l.runtime.Ready(ctx)
}

func (l *listener) report() {
	if l.json {
		r := l.runtime
		l.line(map[string]any{
			"event": "listening", "address": r.Address(), "runtime": r.URL(), "fingerprint": r.Fingerprint(),
		})
		return
	}
	at := terminal.Line(l.runtime.Address())
	l.write("Listening at " + at + "\nTo send something: hyroute send " + at + " hello")
}

// handle handles one incoming message: it replies if needed, and prints the message.
func (l *listener) handle(ctx context.Context, m *host.Message) {
	t, isTimed := readTimestamped(m)
	if isTimed && t.Clock != nil {
		// Answer a clock request, with which the other side measures latency. It is not printed or counted.
		if m.WantsReply() {
			m.Reply(map[string]float64{"clock": nowMillis()})
		}
		return
	}
	if l.echo {
		m.Reply(m.Raw())
	} else if m.WantsReply() {
		m.Reply("taken")
	}
	var delay float64
	known := false
	if isTimed {
		delay, known = l.clocks.delay(ctx, l.runtime, m.From, *t.At)
	}
	if l.json {
		line := map[string]any{"event": "message", "from": m.From, "to": m.To, "path": m.Path, "value": jsonValue(m)}
		line["encrypted"] = m.Encrypted
		if m.Encrypted {
			line["fingerprint"] = m.Fingerprint()
		}
		if m.IsBytes() {
			delete(line, "value")
			line["bytes"] = base64.StdEncoding.EncodeToString(m.Bytes())
		}
		if m.IsCBOR() {
			line["cbor"] = m.Bytes()
		}
		if m.User != "" {
			line["user"] = m.User
		}
		if known {
			line["ms"] = delay
		}
		l.line(line)
	} else {
		l.printf("%s", l.humanText(m, t, delay, known))
	}
	l.countOne()
}

// countOne counts one message or file, and ends the command when --count is reached.
func (l *listener) countOne() {
	if l.seen.Add(1) == l.count {
		l.stop()
	}
}

// humanText formats a message as human-readable text.
func (l *listener) humanText(m *host.Message, t timestamped, delay float64, known bool) string {
	var b strings.Builder
	from := m.From
	if m.User != "" {
		from += " (" + m.User + ")"
	}
	fmt.Fprintf(&b, "%s  %s  %s", time.Now().Format("15:04:05"), from, m.Path)
	if known {
		b.WriteString("  " + inMillis(delay))
	}
	b.WriteString("  ")
	switch {
	case m.IsBytes():
		fmt.Fprintf(&b, "(%d bytes)", len(m.Bytes()))
	case t.Text != nil:
		b.WriteString(*t.Text)
	case t.Stream != nil && t.N != nil:
		fmt.Fprintf(&b, "number %d", *t.N)
	default:
		b.WriteString(strings.TrimRight(m.Text(), "\n"))
	}
	return b.String()
}

// jsonValue returns the value of a message for --json output. Numbers keep all their digits.
func jsonValue(m *host.Message) any {
	var raw json.RawMessage
	if m.JSON(&raw) != nil {
		return m.Bytes()
	}
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	var value any
	if decoder.Decode(&value) != nil {
		return raw
	}
	return value
}

func inMillis(ms float64) string {
	if ms < 10 {
		return strconv.FormatFloat(ms, 'f', 1, 64) + " ms"
	}
	return strconv.FormatFloat(ms, 'f', 0, 64) + " ms"
}

// presenceWords maps a presence status to the word that is printed for it.
var presenceWords = map[string]string{"live": "back", "disconnected": "gone"}

// watch prints the runtime's events, such as path changes and loss of the node, until the runtime is closed.
func (l *listener) watch() {
	node := nodeWatch{url: l.node, report: l.problem}
	peers := peerWatch{report: l.problem}
	for e := range l.runtime.Events(context.Background()) {
		switch e := e.(type) {
		case host.NodeChanged:
			if e.Status == "failed" && e.Domain == l.runtime.Domain() {
				select {
				case l.failed <- struct{}{}:
				default:
				}
			} else {
				node.event(e)
			}
		case host.Problem:
			node.problem(e)
		case host.PeerChanged:
			peers.event(e)
		case host.PathChanged:
			l.printPath(e)
		case host.PresenceChanged:
			if l.json {
				l.line(map[string]any{"event": "presence", "peer": e.Peer, "status": e.Status, "reason": e.Reason})
			} else {
				l.printf("%s  %s is %s", time.Now().Format("15:04:05"), e.Peer, presenceWords[e.Status])
			}
		case host.Gap:
			l.problem("%s restarted; some of its messages may be missing", e.Peer)
		case host.Reset:
			l.problem("%s restarted; %d messages to it may not have arrived", e.Peer, e.Doubt)
		}
	}
}

func (l *listener) printPath(e host.PathChanged) {
	line := map[string]any{"event": "path", "peer": e.Peer, "path": e.Path, "reason": e.Reason}
	note := ""
	if e.Path == host.Direct && usesTURN(l.runtime, e.Peer) {
		line["turn"] = true
		note = ", through TURN"
	}
	if l.json {
		l.line(line)
	} else {
		l.printf("%s  the path to %s is now: %s (%s)%s", time.Now().Format("15:04:05"), e.Peer, e.Path, e.Reason, note)
	}
}

// printf prints exactly one line, even if the arguments contain line breaks or control characters.
func (l *listener) printf(format string, arguments ...any) {
	l.write(terminal.Line(fmt.Sprintf(format, arguments...)))
}

func (l *listener) write(text string) {
	l.bar.erased(func() { fmt.Fprintln(l.command.OutOrStdout(), text) })
}

func (l *listener) problem(format string, arguments ...any) {
	text := terminal.Line(fmt.Sprintf(format, arguments...))
	l.bar.erased(func() { fmt.Fprintln(l.command.ErrOrStderr(), "hyroute:", text) })
}

func (l *listener) line(value map[string]any) {
	text, err := json.Marshal(value)
	if err != nil {
		l.problem("print: %v", err)
		return
	}
	l.write(string(terminal.JSON(text)))
}
