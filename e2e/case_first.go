//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hyroute/hyroute/e2e/internal/delay"
	"github.com/hyroute/hyroute/internal/testbed/lan"
)

const (
	// firstOneWay is how far the ends of firstMessage are from the node. It is long, so that the case counts round trips
	// and not the tenths of a second in which new pages on a slow machine start their cores and agree on keys.
	firstOneWay = 600 * time.Millisecond
	// inRoundTrips is how soon after the sender's WebSocket is open the message must arrive. One round trip fetches the
	// receiver's prekey, and one carries the message.
	inRoundTrips = 2.5
)

// oneStep is how far apart things may be seen that one Step asks for: the first message leaves, and then a connection is made for the next.
const oneStep = 25 * time.Millisecond

// line of a WebSocket's upgrade answer: the socket is open when it comes out at the client.
var upgraded = []byte("HTTP/1.1 101")

// firstMessage: the first message does not wait for a peer connection, nor for more than one flight to the node.
func firstMessage(ctx context.Context, st *stage) error {
	ctx, stop := context.WithTimeout(ctx, patience)
	defer stop()
	st.wants = wants{sent: 1}
	if err := st.enter(ctx, nil); err != nil {
		return err
	}
	if err := both(func() error { return st.a.load(ctx) }, func() error { return st.b.load(ctx) }); err != nil {
		return err
	}
	var lock sync.Mutex
	var open, left time.Time // the sender's WebSocket is open; its first session frame came out at the node
	var said opcodes
	watch := func(way delay.Direction, at time.Time, b []byte) {
		lock.Lock()
		defer lock.Unlock()
		switch {
		case way == delay.ToClient && open.IsZero() && bytes.HasPrefix(b, upgraded):
			open = at
		case way == delay.ToServer && left.IsZero() && bytes.IndexByte(said.read(b), binaryFrame) >= 0:
			left = at.Add(-firstOneWay)
		}
	}
	far, err := delay.Listen(lan.NodeIP+":0", nodeAddress, firstOneWay, watch)
	if err != nil {
		return err
	}
	defer far.Close()
	near, err := delay.Listen(lan.NodeIP+":0", nodeAddress, firstOneWay, nil)
	if err != nil {
		return err
	}
	defer near.Close()
	if err := st.b.connect(ctx, joining{URL: "ws://" + near.Addr() + "/ws", Tell: true, Trace: st.settings.trace}); err != nil {
		return err
	}
	if err := quiet(ctx); err != nil {
		return err
	}
	j := joining{URL: "ws://" + far.Addr() + "/ws", To: st.b.address, Trace: st.settings.trace}
	if err := st.a.connectAndSend(ctx, j); err != nil {
		return err
	}
	delivered, err := st.b.news.wait(ctx, eventDelivered, func(event) bool { return true })
	if err != nil {
		return err
	}
	lock.Lock()
	defer lock.Unlock()
	var wrong error
	if open.IsZero() || left.IsZero() {
		return errors.New("the sender's WebSocket was never seen to open, or no session frame went through it")
	}
	took := float64(delivered.at.Sub(open)) / float64(2*firstOneWay)
	if took > inRoundTrips {
		wrong = fmt.Errorf("the first message took %.2f round trips after the WebSocket was open: at most %.1f were wanted", took, inRoundTrips)
	}
	for _, s := range st.sides() {
		if made := s.news.of(eventConnection); len(made) > 0 && made[0].at.Before(left.Add(-oneStep)) {
			wrong = errors.Join(wrong, fmt.Errorf("%s made a peer connection before the first message left", s.name))
		}
	}
	st.note("the first message took %.2f round trips after the WebSocket was open", took)
	for _, posted := range st.a.news.of(eventPosted) {
		st.note("after it was open: posted %v, left %v, delivered %v", posted.at.Sub(open), left.Sub(open), delivered.at.Sub(open))
	}
	return wrong
}

// sendBeforeLoad: send works at once, also before the module has been loaded.
func sendBeforeLoad(ctx context.Context, st *stage) error {
	ctx, stop := context.WithTimeout(ctx, patience)
	defer stop()
	st.wants = wants{sent: 1}
	held := make(chan struct{})
	release := sync.OnceFunc(func() { close(held) })
	defer release()
	if err := st.enter(ctx, held); err != nil {
		return err
	}
	if err := st.b.connect(ctx, joining{URL: st.url(), Tell: true, Trace: st.settings.trace}); err != nil {
		return err
	}
	return both(
		func() error {
			return st.a.connectAndSend(ctx, joining{URL: st.url(), To: st.b.address, Trace: st.settings.trace})
		},
		func() error {
			if _, err := st.a.news.wait(ctx, eventPosted, func(event) bool { return true }); err != nil {
				return err
			}
			st.note("a message is posted; the module may come now")
			release()
			_, err := st.b.news.wait(ctx, eventDelivered, func(event) bool { return true })
			return err
		},
	)
}
