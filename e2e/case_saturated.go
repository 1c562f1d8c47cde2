//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/internal/testbed/lan"
)

// slowLine is a poor connection with a deep buffer.
var slowLine = lan.Line{Delay: 40 * time.Millisecond, Loss: 0.02, Rate: 1_000_000, Buffer: 2 * time.Second}

const fullSaturation = 10 * time.Minute

func init() {
	m := matrix{name: "saturated", short: []string{"native-shared"}, atOnce: 9}
	for _, load := range []string{"upload", "download", "shared"} {
		for _, k := range []kind{program, nodeJS, chrome} {
			run := func(ctx context.Context, st *stage) error { return saturated(ctx, st, load) }
			m.cells = append(m.cells, cell{fmt.Sprintf("%s-%s", k, load), pair{k, program}, run})
		}
	}
	matrices = append(matrices, m)
}

// saturated keeps a's line full for ten minutes, and wants a to keep its socket. The load is a's own upload or
// download, or it is shared: a sends and receives while other connections fill the buffers in both directions.
func saturated(ctx context.Context, st *stage, load string) error {
	duration := fullSaturation
	if st.settings.short {
		duration = 30 * time.Second
	}
	internet, err := lan.NewInternet(false)
	if err != nil {
		return err
	}
	slow, errSlow := internet.Router(lan.Home, slowLine)
	fast, errFast := internet.Router(lan.Home, homeLine)
	if err := errors.Join(errSlow, errFast); err != nil {
		return err
	}
	if err := st.servePublicly(ctx, true); err != nil {
		return err
	}
	if err := st.join(ctx, slow, fast); err != nil {
		return err
	}
	// The backlog is far more than the line holds, and the deadline lets all of it through.
	const deadline = 5 * time.Minute
	ctx, stop := context.WithTimeout(ctx, fullSaturation+deadline)
	defer stop()
	p := plan{Rate: 20, Size: 32 << 10, Most: 32, Deadline: int(deadline.Milliseconds())}
	var flows []*flow
	if load != "download" {
		flows = append(flows, st.newFlow(st.a, st.b, p))
	}
	if load != "upload" {
		flows = append(flows, st.newFlow(st.b, st.a, p))
	}
	others, stopOthers := context.WithCancel(ctx)
	defer stopOthers()
	if load == "shared" {
		if err := compete(others, st.places[0], 4); err != nil {
			return err
		}
	}
	before, err := slow.Connections()
	if err != nil {
		return err
	}
	upBefore, downBefore := slow.Usage()
	for _, f := range flows {
		f.start(ctx)
	}
	begun := time.Now()
	err = sleep.For(ctx, duration)
	up, down := slow.Usage()
	if load == "shared" {
		err = errors.Join(err, awaitShares(ctx, flows, begun))
	}
	stopOthers()
	for _, f := range flows {
		err = errors.Join(err, f.end(ctx))
	}
	after, uncounted := slow.Connections()
	capacity := float64(slowLine.Rate) / 8 * duration.Seconds()
	used := float64(max(up.Bytes-upBefore.Bytes, down.Bytes-downBefore.Bytes)) / capacity
	losses := st.a.nodeLosses() + st.b.nodeLosses()
	st.seen["lineUsed"], st.seen["longestQueueMs"] = round(used), max(up.LongestWait, down.LongestWait).Milliseconds()
	st.seen["reconnects"], st.seen["newConnections"] = losses, after-before
	if used < 0.6 { // with this much loss, one TCP connection fills about three quarters
		err = errors.Join(err, fmt.Errorf("the line was only %.0f%% full", 100*used))
	}
	if losses > 0 {
		err = errors.Join(err, fmt.Errorf("the ends lost the node %d times", losses))
	}
	return errors.Join(err, uncounted)
}

// leastShare is the rate of the slowest supported link, in bytes per second.
const leastShare = 8000

// awaitShares returns once each flow has had its share since the beginning. Random losses can hold a TCP connection
// back for a minute, so a short run fails only when it has lasted as long as a full one.
func awaitShares(ctx context.Context, flows []*flow, begun time.Time) error {
	for {
		elapsed := time.Since(begun)
		starved := checkShares(ctx, flows, elapsed)
		if starved == nil || elapsed >= fullSaturation {
			return starved
		}
		if err := sleep.For(ctx, time.Second); err != nil {
			return err
		}
	}
}

// checkShares wants each flow to have had its share of the line.
func checkShares(ctx context.Context, flows []*flow, duration time.Duration) (err error) {
	for _, f := range flows {
		got, unknown := f.to.progress(ctx)
		share := got.Delivered * f.plan.Size / int(duration.Seconds())
		f.stage.seen["bytesPerSecondFrom"+strings.ToUpper(f.from.name)] = share
		if share < leastShare {
			err = errors.Join(err, unknown, fmt.Errorf("%s sent %d bytes a second only", f.from.name, share))
		}
	}
	return err
}

// compete opens TCP connections from an end to the node's machine, which send both ways at full speed until ctx ends.
func compete(ctx context.Context, from *lan.End, connections int) error {
	listener, err := net.Listen("tcp", lan.PublicNode+":0")
	if err != nil {
		return err
	}
	defer listener.Close()
	for range connections {
		near, err := from.Dial(ctx, "tcp", listener.Addr().String())
		if err != nil {
			return err
		}
		fill(ctx, near)
		far, err := listener.Accept()
		if err != nil {
			return err
		}
		fill(ctx, far)
	}
	return nil
}

func fill(ctx context.Context, conn net.Conn) {
	context.AfterFunc(ctx, func() {
		conn.(*net.TCPConn).SetLinger(0) // what is buffered would occupy the line for long
		conn.Close()
	})
	go io.Copy(io.Discard, conn)
	go func() {
		for block := make([]byte, 16<<10); ; {
			if _, err := conn.Write(block); err != nil {
				return
			}
		}
	}()
}
