package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/text/encoding/unicode"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/textfile"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

type sendFunc = func(context.Context, any, ...host.Properties) error

func numberedLines(count int) (lines []string) {
	for i := range count {
		lines = append(lines, fmt.Sprint("line ", i))
	}
	return lines
}

func publishLines(t *testing.T, send sendFunc, lines []string) (int, error) {
	values := lineValues(t.Context(), strings.NewReader(strings.Join(lines, "\n")), false)
	return (&destinationSink{send: send, timeout: 30 * time.Second}).sendAll(t.Context(), values)
}

// collect receives the queue and the topic "orders". It returns a function that waits, and then takes what has come.
func collect(t *testing.T, n *bubble.Node) func() []string {
	received := make(chan string, 10_000)
	handle := func(d *host.Delivered) error {
		received <- d.Text()
		return nil
	}
	reader := n.Connect(host.Options{})
	_, err := reader.Queue("orders").Consume(t.Context(), handle)
	check(t, err)
	_, err = reader.Topic("orders").Subscribe(t.Context(), handle)
	check(t, err)
	return func() (all []string) {
		time.Sleep(time.Minute)
		for len(received) > 0 {
			all = append(all, <-received)
		}
		return all
	}
}

func TestPublishSendsEachLineOnceAndInOrder(t *testing.T) {
	const roundTrip = 100 * time.Millisecond
	for name, c := range map[string]struct {
		quota  destinations.Quota
		lines  int
		cut    bool
		within time.Duration
	}{
		"far away":          {lines: 2000, within: 20 * roundTrip},
		"cut off":           {lines: 2000, cut: true, within: 10 * time.Second},
		"messages a second": {quota: destinations.Quota{MessagesPerSecond: 10}, lines: 400, within: 42 * time.Second},
		"bytes a second":    {quota: destinations.Quota{BytesPerSecond: 2000}, lines: 200, within: 15 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				limits := destinations.Limits{PerConnection: c.quota}
				n := bubble.Start(t, server.Config{Settings: &destinations.Config{Limits: limits}})
				received, lines := collect(t, n), numberedLines(c.lines)
				router := n.StartRouter()
				router.Up.SetShape(testbed.Shape{Delay: roundTrip / 2})
				router.Down.SetShape(testbed.Shape{Delay: roundTrip / 2})
				r := n.ConnectThrough(router, host.Options{})
				for _, send := range []sendFunc{r.Queue("orders").Send, r.Topic("orders").Publish} {
					if c.cut {
						time.AfterFunc(3*roundTrip-time.Millisecond, router.Cut)
					}
					began := time.Now()
					confirmed, err := publishLines(t, send, lines)
					if took := time.Since(began); err != nil || confirmed != c.lines || took > c.within {
						t.Errorf("%d lines were confirmed in %v: %v", confirmed, took, err)
					}
					if got := received(); !slices.Equal(got, lines) {
						t.Errorf("received %d lines: %.200s", len(got), fmt.Sprint(got))
					}
				}
			})
		})
	}
}

func TestPublishFillsALogInOrderUpToTheFirstLineThatFails(t *testing.T) {
	const roundTrip = 100 * time.Millisecond
	lines := numberedLines(1000)
	withLarge := slices.Insert(slices.Clone(lines), 700, strings.Repeat("x", 600))
	for name, c := range map[string]struct {
		settings    string
		lines       []string
		cut         bool
		least, most int // lines that are stored
		within      time.Duration
	}{
		"far away":     {"", lines, false, 1000, 1000, 20 * roundTrip},
		"cut off":      {"", lines, true, 1000, 1000, 10 * time.Second},
		"a large line": {"maxEntryBytes: 500", withLarge, false, 700, 700, 100 * roundTrip},
		"a full log":   {"maxBytes: 64KiB, trim: false", numberedLines(10_000), false, 4000, 9000, 100 * roundTrip},
	} {
		t.Run(name, func(t *testing.T) {
			config := tempFile(t, "node.yaml", "roomLogs: [{match: history, "+c.settings+"}]")
			synctest.Test(t, func(t *testing.T) {
				n := bubble.Start(t, server.Config{ConfigFile: config})
				router := n.StartRouter()
				router.Up.SetShape(testbed.Shape{Delay: roundTrip / 2})
				router.Down.SetShape(testbed.Shape{Delay: roundTrip / 2})
				p := &publisher{target: target{kind: logKind, name: "history"}, timeout: 30 * time.Second}
				sink := p.newSink(t.Context(), n.ConnectThrough(router, host.Options{}))
				if c.cut {
					time.AfterFunc(5*roundTrip-time.Millisecond, router.Cut)
				}
				began := time.Now()
				input := strings.NewReader(strings.Join(c.lines, "\n"))
				confirmed, err := sink.sendAll(t.Context(), lineValues(t.Context(), input, false))
				took := time.Since(began)
				whole := confirmed == len(c.lines)
				if confirmed < c.least || confirmed > c.most || (err == nil) != whole || took > c.within {
					t.Errorf("%d lines were confirmed in %v: %v", confirmed, took, err)
				}
				time.Sleep(time.Minute)
				room, err := n.Connect(host.Options{}).Join(t.Context(), "history", host.JoinOptions{})
				check(t, err)
				log, err := room.OpenLog(t.Context(), host.RoomLogOptions{})
				check(t, err)
				var got []string
				for item, err := range log.Read(t.Context(), host.RoomLogReadOptions{NoFollow: true}) {
					check(t, err)
					if item.Type == "entry" {
						got = append(got, item.Text())
					}
				}
				if !slices.Equal(got, c.lines[:confirmed]) {
					t.Errorf("%d lines were confirmed, and the log has %d", confirmed, len(got))
				}
			})
		})
	}
}

func TestPublishReachesAQueueOfADistantPeerNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const nearAddress = "127.0.0.1:8080"
		back := map[string]destinations.Peer{"localhost": {URL: "ws://" + nearAddress + "/ws"}}
		far := bubble.Start(t, server.Config{Domain: "far.localhost", Settings: &destinations.Config{Peers: back}})
		link := far.StartRouter()
		link.Up.SetShape(testbed.Shape{Delay: 200 * time.Millisecond})
		peers := map[string]destinations.Peer{"far.localhost": {URL: link.URL}}
		near := bubble.StartOn(t, far.Network, server.Config{Listen: nearAddress, Settings: &destinations.Config{Peers: peers}})
		received, lines := collect(t, far), numberedLines(400)
		confirmed, err := publishLines(t, near.Connect(host.Options{}).Queue("queue://far.localhost/orders").Send, lines)
		if got := received(); err != nil || confirmed != len(lines) || !slices.Equal(got, lines) {
			t.Error(confirmed, err, len(got))
		}
	})
}

func TestPublishStoresNothingAfterARefusedLine(t *testing.T) {
	node, _ := serve(t, "--no-web", "--data", t.TempDir(), "--config",
		tempFile(t, "node.yaml", "addressSettings: [{match: a, maxBytes: 64KiB}]\n"))
	large := strings.Repeat("x", 40<<10)
	expectExit(t, 0, "", large, "publish", "--queue=a", "--node", node)
	lines := append(numberedLines(3), large, "small")
	expectExit(t, exitFailed, `"confirmed":3`, strings.Join(lines, "\n"), "publish", "--queue=a", "--json", "--node", node)
	expectExit(t, 0, `"waiting":4`, "", "queues", "--json", "--node", node)
}

func TestPublishReadsUTF16(t *testing.T) {
	for _, order := range []unicode.Endianness{unicode.LittleEndian, unicode.BigEndian} {
		text, err := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String("one\r\n上😀\r\n")
		check(t, err)
		var got []any
		for value, err := range lineValues(t.Context(), strings.NewReader(text), false) {
			check(t, err)
			got = append(got, value)
		}
		if !slices.Equal(got, []any{"one", "上😀"}) {
			t.Errorf("%q: got %q", text, got)
		}
		var refusal error
		for _, refusal = range lineValues(t.Context(), strings.NewReader(text[2:]), false) {
			break
		}
		if !errors.Is(refusal, textfile.ErrNUL) {
			t.Errorf("without a byte order mark: got %v", refusal)
		}
	}
}

func TestPublishRefusesLinesThatEndInCR(t *testing.T) {
	for text, refused := range map[string]bool{"one\rtwo\r": true, "one\rtwo\n": false} {
		var got []any
		for value, err := range lineValues(t.Context(), strings.NewReader(text), false) {
			got = append(got, value, err != nil)
		}
		if len(got) != 2 || got[1] != refused {
			t.Errorf("%q: got %v", text, got)
		}
	}
}

func TestPublishExplainsATextThatLooksLikeAFlag(t *testing.T) {
	node, _ := serve(t)
	expectExit(t, exitUsage, "put -- before it", "", "publish", "temp", "-5")
	expectExit(t, 0, "Published 1 message", "", "publish", "--node", node, "temp", "--", "-5")
}

func TestCommandsWarnOfANameThatMeansSomethingElse(t *testing.T) {
	node, _ := serve(t)
	expectExit(t, 0, "", "", "publish", "--queue=jobs", "x", "--node", node)
	for name, want := range map[string]string{
		"home/#": "'home.#'", "home/+/state": "'home.*.state'", "home.+.state": "'home.*.state'",
		"/topic/a/b": "'a.b'", "v1.2/a": `'v1\.2.a'`, "jobs": "not the queue",
	} {
		startTail(t, name, "--node", node, "--relay-only").awaitLog(t.Context(), t, want)
	}
	expectExit(t, 0, "to topic:///home/lamp", "", "publish", "home/lamp", "on", "--node", node)
	expectExit(t, 0, "'home.lamp'", "", "publish", "home/lamp", "on", "--node", node)
	expectExit(t, 0, "use --queue", "", "publish", "jobs", "x", "--node", node)
	for _, name := range []string{"news", "c++.news", "topic:///jobs", "--topic=jobs", "--queue=a/b"} {
		if _, _, problems := once("", "publish", name, "x", "--node", node); problems != "" {
			t.Errorf("%s: %s", name, problems)
		}
	}
}
