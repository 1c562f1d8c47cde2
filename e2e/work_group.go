//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/e2e/internal/delay"
	"github.com/hyroute/hyroute/internal/testbed/lan"
)

// workspaces are the tabs or programs of the slow-link case. They run page/workspace.js or its native counterpart.
type workspaces []*side

// startWorkspaces starts the node, a client behind the returned router, and three behind another. All lines are still
// fast, so that the pages load. The caller closes the clients, also after an error.
func (st *stage) startWorkspaces(ctx context.Context) (clients workspaces, slow *lan.Router, err error) {
	defer endStartup()
	internet, err := lan.NewInternet(false)
	if err != nil {
		return nil, nil, err
	}
	slow, errSlow := internet.Router(lan.Home, lan.Line{})
	fast, errFast := internet.Router(lan.Home, lan.Line{})
	if err := errors.Join(errSlow, errFast, st.servePublicly(ctx, false)); err != nil {
		return nil, nil, err
	}
	a, errA := slow.Host("a")
	b, errB := fast.Host("b")
	if err := errors.Join(errA, errB); err != nil {
		return nil, nil, err
	}
	start := st.startPrograms
	if st.pair.a == chrome {
		start = st.startTabs
	}
	var others workspaces
	err = both(
		func() (err error) { clients, err = start(ctx, a, 1); return err },
		func() (err error) { others, err = start(ctx, b, 3); return err },
	)
	return append(clients, others...), slow, err
}

func (st *stage) startPrograms(_ context.Context, at *lan.End, count int) (started workspaces, err error) {
	for range count {
		s := &side{news: newNews()}
		s.end, err = startNative(at.Command(st.alive, st.settings.peer), s.news)
		if err != nil {
			return started, err
		}
		started = append(started, s)
	}
	return started, nil
}

func (st *stage) startTabs(ctx context.Context, at *lan.End, count int) (started workspaces, err error) {
	script, err := bundlePage(ctx, st.settings, "page/workspace.js")
	if err != nil {
		return nil, err
	}
	first, err := startBrowserAt(ctx, st.alive, st.origin, chrome, at, nil, newNews())
	if err != nil {
		return nil, err
	}
	for i := range count {
		tab := first
		if i > 0 {
			tab = &browser{origin: first.origin, openTab: first.openTab, told: newNews()}
			if err := tab.open(ctx); err != nil {
				return started, err
			}
		}
		s := &side{end: tab, news: tab.told}
		started = append(started, s)
		if err := errors.Join(tab.page.Eval(ctx, script, nil), s.load(ctx)); err != nil {
			return started, err
		}
	}
	return started, nil
}

func (clients workspaces) close() {
	for _, s := range clients {
		s.close() // the case is judged, and nothing outlives the sandbox
	}
}

// A workGroup is a client and its partner, with rooms and queues of their own. The client reaches the node through a
// proxy on the node's machine, which counts the bytes of its sockets and can reset them.
type workGroup struct {
	stage           *stage
	name            string
	client, partner *side
	store           bool // the Yjs document is stored on the node
	proxy           *delay.Proxy
	bytes           atomic.Int64

	chat     workFlow  // the one that meets the reset
	inFlight int64     // bytes, when the socket was reset
	backAt   time.Time // when the client was connected again
}

// A workFlow is a series of numbered messages in the chat, the document, the queue or files.
type workFlow struct {
	Flow    string `json:"flow"`
	First   int    `json:"first"`
	Count   int    `json:"count"`
	Size    int    `json:"size"`
	PauseMs int    `json:"pauseMs"`
}

// has reports whether an event is about one of the flow's messages.
func (f workFlow) has(e event) bool {
	return e.Text == f.Flow && e.Count >= f.First && e.Count < f.First+f.Count
}

func (st *stage) newWorkGroup(name string, client, partner *side, store bool) (g *workGroup, err error) {
	client.name = name
	partner.name = name + "Partner"
	g = &workGroup{stage: st, name: name, client: client, partner: partner, store: store}
	count := func(_ delay.Direction, _ time.Time, piece []byte) { g.bytes.Add(int64(len(piece))) }
	g.proxy, err = delay.Listen(lan.PublicNode+":0", "127.0.0.1:"+nodePort, 0, count)
	return g, err
}

// open connects both. The partner writes the document first, so the client is still loading it when open returns.
func (g *workGroup) open(ctx context.Context, document workFlow) error {
	_, port, err := net.SplitHostPort(g.proxy.Addr())
	if err != nil {
		return err
	}
	connect := func(s, partner *side, url string) error {
		options := map[string]any{"url": url, "name": s.name, "partner": partner.name, "group": g.name, "store": g.store}
		return s.call(ctx, "openWorkspace", nil, options)
	}
	prepare := func() error {
		return errors.Join(
			connect(g.partner, g.client, g.stage.url()),
			g.partner.call(ctx, "openDocument", nil),
			g.partner.call(ctx, "sendFlow", nil, document))
	}
	err = both(prepare, func() error { return connect(g.client, g.partner, "ws://"+lan.NodeName+":"+port+"/ws") })
	if err != nil {
		return err
	}
	g.stage.note("%s opens the document", g.client.name)
	return g.client.call(ctx, "openDocument", nil)
}

// transfer sends a flow, and waits until its last message has arrived.
func (g *workGroup) transfer(ctx context.Context, from, to *side, f workFlow) error {
	err := from.call(ctx, "sendFlow", nil, f)
	if err == nil {
		_, err = to.news.wait(ctx, "received", func(e event) bool { return e.Text == f.Flow && e.Count == f.First+f.Count-1 })
	}
	if err != nil {
		return fmt.Errorf("the %s from %s: %w", f.Flow, from.name, err)
	}
	g.stage.note("%s has all of the %s", to.name, f.Flow)
	return nil
}

// together runs functions at once, and joins their errors.
func together(steps ...func() error) error {
	failures := make([]error, len(steps))
	var running sync.WaitGroup
	for i, step := range steps {
		running.Go(func() { failures[i] = step() })
	}
	running.Wait()
	return errors.Join(failures...)
}
