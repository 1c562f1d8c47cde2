//go:build linux

package main

import (
	"context"
	"fmt"
	"time"
)

func init() {
	standaloneCases = append(standaloneCases,
		standaloneCase{"resume", "chromium-firefox", busy, resumeBetween(chrome, fox)})
	furtherCases = append(furtherCases, standaloneCase{"resume", "firefox-chromium", busy, resumeBetween(fox, chrome)})
}

// resumePage runs page/resume.js.
type resumePage struct {
	*browser
	url, address string
	sends        bool // and gets a new address with each load
}

func (p *resumePage) reload(ctx context.Context) error {
	if err := p.load(ctx); err != nil {
		return err
	}
	return p.page.Call(ctx, "((...a) => import('/e2e/resume.js').then(() => resume.open(...a)))", &p.address, p.url, p.sends)
}

// withResumePage runs the sender's page at end 0, or the receiver's at end 1.
func withResumePage(ctx context.Context, t *trial, k kind, at int, use func(*resumePage) error) error {
	return withBrowser(ctx, t, k, at, func(b *browser) error {
		p := &resumePage{browser: b, url: t.url(), sends: at == 0}
		if err := p.reload(ctx); err != nil {
			return err
		}
		return use(p)
	})
}

func resumeBetween(from, to kind) func(context.Context, *trial) error {
	return func(ctx context.Context, t *trial) error {
		ctx, stop := context.WithTimeout(ctx, 30*time.Minute)
		defer stop()
		if err := t.node.start(ctx); err != nil {
			return err
		}
		return withResumePage(ctx, t, from, 0, func(sender *resumePage) error {
			return withResumePage(ctx, t, to, 1, func(receiver *resumePage) error {
				return sendWithReloads(ctx, t, sender, receiver)
			})
		})
	}
}

func sendWithReloads(ctx context.Context, t *trial, sender, receiver *resumePage) error {
	const maxUnstored = 9 << 20 // two segments
	size := int64(1 << 30)
	reloads := []*resumePage{receiver, sender, receiver, sender, receiver, sender}
	if t.settings.short {
		size, reloads = 24<<20, reloads[:2]
	}
	var sent, received string
	if err := sender.page.Call(ctx, "resume.create", &sent, size); err != nil {
		return err
	}
	var had int64
	for n := 0; ; n++ {
		last, at := n == len(reloads), size*int64(n+1)/int64(len(reloads)+1)
		if err := sender.page.Call(ctx, "resume.offer", nil, receiver.address, last); err != nil {
			return err
		}
		var resumed int64
		for _, end := range []*resumePage{sender, receiver} {
			if err := end.page.Call(ctx, "resume.reached", &resumed, at); err != nil {
				return err
			}
		}
		t.note("went from %d to %d", resumed, at)
		if n > 0 && resumed <= max(0, had-maxUnstored) {
			return fmt.Errorf("after reload %d the transfer continued at %d, but %d bytes had arrived", n, resumed, had)
		}
		if last {
			break
		}
		had = at
		if err := reloads[n].reload(ctx); err != nil {
			return err
		}
	}
	var traffic int64
	if err := sender.page.Call(ctx, "resume.traffic", &traffic); err != nil {
		return err
	}
	if err := receiver.page.Call(ctx, "resume.hash", &received); err != nil {
		return err
	}
	extra := traffic - size
	t.seen["bytes"], t.seen["reloads"], t.seen["extraBytes"] = size, len(reloads), extra
	switch {
	case sent != received:
		return fmt.Errorf("sent a file with the hash %s, received %s", sent, received)
	// A reload costs as many bytes in a small file, so the share says nothing there.
	case extra < 0 || !t.settings.short && extra >= size/20:
		return fmt.Errorf("the sender's sockets took %d bytes more than the file has; the limit is 5%%", extra)
	}
	return nil
}
