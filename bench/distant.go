//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/bench/internal/wan"
	"github.com/hyroute/hyroute/internal/testbed/chromium"
	"github.com/hyroute/hyroute/internal/testbed/firefox"
	"github.com/hyroute/hyroute/internal/testbed/lan"
)

// A starter starts an end at a client of the network. With a nil client, the end runs beside the server.
type starter func(b *bench, ctx context.Context, client *lan.End, s subject) (end, error)

// ends says what the sender and the receiver are.
type ends struct {
	name, title      string
	sender, receiver starter
	native           bool // one of them is a Go program, so the libraries for pages cannot take part
}

var chromiumEnds = ends{"chromium", "Chromium", (*bench).startChromiumPage, (*bench).startChromiumPage, false}

var allEnds = []ends{
	chromiumEnds,
	{"firefox", "Firefox", (*bench).startFirefoxPage, (*bench).startFirefoxPage, false},
	{"chromium-go", "Chromium to Go", (*bench).startChromiumPage, (*bench).startGo, true},
	{"go", "Go", (*bench).startGo, (*bench).startGo, true},
}

func endsNames() string {
	var names []string
	for _, e := range allEnds {
		names = append(names, e.name)
	}
	return strings.Join(names, ", ")
}

func pickEnds(list string) (picked []ends, err error) {
	if list == "all" {
		return allEnds, nil
	}
	for name := range strings.SplitSeq(list, ",") {
		i := slices.IndexFunc(allEnds, func(e ends) bool { return e.name == name })
		if i < 0 {
			return nil, fmt.Errorf("-ends: there is no %q: there are %s", name, endsNames())
		}
		picked = append(picked, allEnds[i])
	}
	return picked, nil
}

// newDistantPair starts a new server and new ends, so that no congestion state or backlog carries over.
func (b *bench) newDistantPair(ctx context.Context, s subject, e ends, l link) (*pair, error) {
	b.network.Set(l.Link)
	host := wan.ServerIP
	clients := b.network.Clients
	if l.loopback {
		host = loopback
		clients = make([]*lan.End, 2)
	}
	p, err := b.newServerAt(ctx, s, host)
	if err != nil {
		return nil, err
	}
	p.driver = "bulk."
	p.a, err = e.sender(b, ctx, clients[0], s)
	if err == nil {
		p.b, err = e.receiver(b, ctx, clients[1], s)
	}
	if err != nil {
		return nil, errors.Join(err, p.close(context.WithoutCancel(ctx)))
	}
	return p, nil
}

func commandAt(ctx context.Context, client *lan.End, program string) *exec.Cmd {
	if client == nil {
		return exec.CommandContext(ctx, program)
	}
	return client.Command(ctx, program)
}

func (b *bench) startGo(ctx context.Context, client *lan.End, _ subject) (end, error) {
	peer, err := b.settings.library.CompilePeer()
	if err != nil {
		return nil, err
	}
	return startNative(commandAt(ctx, client, peer))
}

func startChromium(ctx context.Context, client *lan.End) (*chromium.Browser, error) {
	program, err := chromium.Find()
	if err != nil {
		return nil, err
	}
	return chromium.Start(commandAt(ctx, client, program))
}

func (b *bench) startChromiumPage(ctx context.Context, client *lan.End, s subject) (end, error) {
	browser, err := startChromium(ctx, client)
	if err != nil {
		return nil, err
	}
	tab, err := browser.NewPage(ctx, os.Stderr)
	if err != nil {
		return nil, errors.Join(err, browser.Close())
	}
	return b.loadAlone(ctx, lonePage{tab, browser}, s)
}

func (b *bench) startFirefoxPage(ctx context.Context, client *lan.End, s subject) (end, error) {
	program, err := firefox.Find()
	if err != nil {
		return nil, err
	}
	var dial firefox.Dial
	if client != nil {
		dial = client.Dial
	}
	browser, err := firefox.Start(ctx, dial, commandAt(ctx, client, program))
	if err != nil {
		return nil, err
	}
	tab, err := browser.NewPage(ctx, os.Stderr)
	if err != nil {
		return nil, errors.Join(err, browser.Close())
	}
	return b.loadAlone(ctx, lonePage{tab, browser}, s)
}

// lonePage is the measuring page in a browser of its own.
type lonePage struct {
	tab interface {
		Open(ctx context.Context, url string) error
		Call(ctx context.Context, function string, result any, arguments ...any) error
	}
	browser io.Closer
}

func (p lonePage) Call(ctx context.Context, function string, result any, arguments ...any) error {
	return p.tab.Call(ctx, "bench."+function, result, arguments...)
}

func (p lonePage) Close(context.Context) error { return p.browser.Close() }

// loadAlone opens the measuring page with a subject's script. If that fails, it closes the browser.
func (b *bench) loadAlone(ctx context.Context, p lonePage, s subject) (end, error) {
	err := p.tab.Open(ctx, b.site.url("/bench/page.html"))
	if err == nil {
		err = p.Call(ctx, "load", nil, "/bench/subjects/"+s.script+".js")
	}
	if err != nil {
		return nil, errors.Join(err, p.Close(ctx))
	}
	return p, nil
}
