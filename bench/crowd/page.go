package main

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"

	"github.com/hyroute/hyroute/internal/testbed/chromium"
)

const pageProgram = `async (url, job, names) => {
	const { connect } = await import("/hyroute.js");
	const me = await connect(url, { direct: false });
	await me.ready;
	for (const name of names) {
		if (job === "topic" || job === "inbox") {
			await me.topic(name).subscribe(() => {});
			continue;
		}
		const room = await me.join(name);
		if (job === "logs") void Array.fromAsync((await room.openLog()).read());
	}
}`

// A page is a Chromium tab that does what the first client does. A proxy counts its packets.
type page struct {
	sockets sockets
	closers []io.Closer
}

func (p *page) open(ctx context.Context, c *crowd) error {
	proxy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	go p.forward(proxy, c.site.addresses[0])
	files := httptest.NewServer(http.FileServer(http.Dir("../web/dist")))
	p.closers = append(p.closers, proxy, files.Config)
	tab, err := p.startBrowser(ctx)
	if err != nil {
		return err
	}
	if err := tab.Open(ctx, files.URL); err != nil {
		return err
	}
	names := make([]string, c.each)
	for index := range names {
		names[index], _ = c.channel(0, index)
	}
	return tab.Call(ctx, "("+pageProgram+")", nil, "ws://"+proxy.Addr().String()+"/ws", c.job, names)
}

// startBrowser returns an empty tab in a new Chromium.
func (p *page) startBrowser(ctx context.Context) (*chromium.Page, error) {
	program, err := chromium.Find()
	if err != nil {
		return nil, err
	}
	browser, err := chromium.Start(exec.CommandContext(ctx, program))
	if err != nil {
		return nil, err
	}
	p.closers = append(p.closers, browser)
	return browser.NewPage(ctx, io.Discard)
}

func (p *page) forward(proxy net.Listener, node string) {
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // the page notices the end
		to.Close()
	}
	for {
		browser, err := proxy.Accept()
		if err != nil {
			return
		}
		server, err := net.Dial("tcp", node)
		if err != nil {
			browser.Close()
			continue
		}
		p.sockets.add(browser)
		go pass(server, browser)
		go pass(browser, server)
	}
}

func (p *page) close() {
	for _, closer := range p.closers {
		closer.Close()
	}
}
