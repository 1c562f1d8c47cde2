package main

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
)

const (
	barWidth    = 24
	barInterval = 100 * time.Millisecond
	eraseLine   = "\r\x1b[K"
)

// progressBar shows the sum of the running transfers on one terminal line. Its zero value shows nothing.
type progressBar struct {
	out io.Writer

	mu        sync.Mutex
	transfers map[*transfer]struct{}
	drawn     time.Time // zero while the line is empty
}

type transfer struct {
	bytes, size int64
	resumed     int64 // the part of bytes that an earlier attempt transferred
	start       time.Time
}

// showOn turns the bar on if w is a terminal.
func (b *progressBar) showOn(w io.Writer) {
	if isTerminal(w) {
		b.out = w
	}
}

// track adds a transfer. update is the transfer's progress callback, and done removes the transfer. The first call of
// update reads *resumed, the number of bytes that an earlier attempt transferred.
func (b *progressBar) track(resumed *int64) (update func(bytes, size int64), done func()) {
	t := &transfer{}
	update = func(bytes, size int64) {
		b.mu.Lock()
		defer b.mu.Unlock()
		now := time.Now()
		if b.transfers == nil {
			b.transfers = map[*transfer]struct{}{}
		}
		if t.start.IsZero() {
			t.start = now
			t.resumed = *resumed
			b.transfers[t] = struct{}{}
		}
		t.bytes = max(bytes, t.resumed)
		t.size = size
		if b.out != nil && now.Sub(b.drawn) >= barInterval {
			b.drawn = now
			fmt.Fprint(b.out, eraseLine, b.text(now))
		}
	}
	return update, func() { b.erased(func() { delete(b.transfers, t) }) }
}

// erased erases the bar and calls run with b.mu held, so that output from run does not mix with the bar.
func (b *progressBar) erased(run func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.drawn.IsZero() {
		b.drawn = time.Time{}
		fmt.Fprint(b.out, eraseLine)
	}
	run()
}

func (b *progressBar) text(now time.Time) string {
	var bytes, size, rate float64
	known := true
	for t := range b.transfers {
		bytes += float64(t.bytes)
		size += float64(t.size)
		known = known && t.size >= 0
		rate += float64(t.bytes-t.resumed) / max(now.Sub(t.start), barInterval).Seconds()
	}
	if !known || size == 0 {
		return fmt.Sprintf("%s  %s/s", byteCount(bytes), byteCount(rate))
	}
	filled := strings.Repeat("=", int(barWidth*bytes/size))
	return fmt.Sprintf("[%-*s] %3d%%  %s of %s  %s/s",
		barWidth, filled, int(100*bytes/size), byteCount(bytes), byteCount(size), byteCount(rate))
}

func byteCount(n float64) string {
	if n < 1000 {
		return fmt.Sprintf("%.0f B", n)
	}
	prefixes := "kMGTP"
	for n /= 1000; n >= 999.95 && len(prefixes) > 1; n /= 1000 {
		prefixes = prefixes[1:]
	}
	return fmt.Sprintf("%.1f %cB", n, prefixes[0])
}
