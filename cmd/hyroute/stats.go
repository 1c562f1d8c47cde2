package main

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// A field is one key and value in a line of statistics.
type field struct {
	key   string
	value any
}

// printStats prints the runtime's statistics: a line for each session, each peer connection and each path change.
func (l *listener) printStats(ctx context.Context) {
	stats, err := l.runtime.Stats(ctx)
	if err != nil {
		return // the runtime is closing
	}
	millis := func(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
	for _, s := range stats.Sessions {
		l.printFields("session-stats", field{"session", s.Session}, field{"peer", s.Peer}, field{"lane", s.Lane},
			field{"path", s.Path}, field{"rtt", millis(s.RTT)},
			field{"acknowledged", s.Acknowledged}, field{"resent", s.Resent}, field{"repeated", s.Repeated},
			field{"queued", s.Queued}, field{"unacknowledged", s.Unacknowledged})
	}
	for _, p := range stats.Peers {
		l.printFields("peer-stats", field{"peer", p.Peer}, field{"local", p.Local}, field{"remote", p.Remote},
			field{"rtt", millis(p.RTT)},
			field{"bytesSent", p.BytesSent}, field{"bytesReceived", p.BytesReceived}, field{"turn", p.TURN})
	}
	for _, p := range stats.Paths {
		l.printFields("path-taken", field{"at", p.At.Format(time.RFC3339Nano)}, field{"session", p.Session},
			field{"peer", p.Peer},
			field{"from", p.From}, field{"to", p.To}, field{"reason", p.Reason})
	}
	l.printFields("stats", field{"dropped", stats.Dropped})
}

func (l *listener) printFields(event string, list ...field) {
	if l.json {
		line := map[string]any{"event": event}
		for _, f := range list {
			line[f.key] = f.value
		}
		l.line(line)
		return
	}
	var b strings.Builder
	b.WriteString(event)
	for _, f := range list {
		if f.value != "" {
			fmt.Fprintf(&b, "  %s %v", f.key, f.value)
		}
	}
	l.printf("%s", b.String())
}
