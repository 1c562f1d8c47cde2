//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/internal/testbed/history"
	"github.com/hyroute/hyroute/internal/testbed/lan"
)

// phoneLine is slow, but its buffer is so deep that it drops nothing.
var phoneLine = lan.Line{Delay: 300 * time.Millisecond, Rate: 128_000, Buffer: 10 * time.Minute}

// allowedWait is how long a small message may wait behind other traffic: 2 s and two round trips.
var allowedWait = 2*time.Second + 4*phoneLine.Delay

// firstQueue is what the line needs for the first flights of the client, the node and the partner. A small message
// may wait once for those.
var firstQueue = 3 * (64 << 10) * 8 * time.Second / time.Duration(phoneLine.Rate)

const (
	maxByteRatio = 1.2
	chatPauseMs  = 500
)

func init() {
	m := matrix{name: "slow-link", short: []string{"native", "chromium"}, atOnce: 3}
	add := func(name string, k kind, store bool) {
		run := func(ctx context.Context, st *stage) error { return slowLink(ctx, st, store) }
		m.cells = append(m.cells, cell{name, pair{k, k}, run})
	}
	add("native", program, false)
	add("chromium", chrome, false)
	add("chromium-stored", chrome, true)
	matrices = append(matrices, m)
}

// slowLink runs the same work twice, side by side: with a client on phoneLine, and with one on a fast line.
func slowLink(ctx context.Context, st *stage, store bool) error {
	scale := 4
	if st.settings.short {
		scale = 1
	}
	ctx, stop := context.WithTimeout(ctx, 2*patience+time.Duration(scale)*time.Minute)
	defer stop()
	clients, slowRouter, err := st.startWorkspaces(ctx)
	defer clients.close()
	if err != nil {
		return err
	}
	slow, err := st.newWorkGroup("slow", clients[0], clients[1], store)
	if err != nil {
		return err
	}
	defer slow.proxy.Close()
	fast, err := st.newWorkGroup("fast", clients[2], clients[3], store)
	if err != nil {
		return err
	}
	defer fast.proxy.Close()
	slowRouter.SetLine(phoneLine)
	err = both(func() error { return slow.work(ctx, scale) }, func() error { return fast.work(ctx, scale) })
	repeated := st.compareBytes(slow, fast)
	if err == nil {
		err = slow.chatBesideFiles(ctx)
	}
	return errors.Join(err, repeated, slow.judge(), fast.judge())
}

// work makes the client and its partner use all features at once, and waits until each has all messages.
func (g *workGroup) work(ctx context.Context, scale int) error {
	stored := workFlow{Flow: "document", Count: 10 * scale, Size: 6000}
	if err := g.open(ctx, stored); err != nil {
		return err
	}
	g.chat = workFlow{Flow: "chat", Count: 40 * scale, Size: 50, PauseMs: chatPauseMs}
	edits := workFlow{Flow: "document", First: stored.Count, Count: 10 * scale, Size: 50, PauseMs: 2 * chatPauseMs}
	jobs := workFlow{Flow: "queue", Count: 10 * scale, Size: 5000}
	download := workFlow{Flow: "file", Count: 1, Size: 90_000 * scale}
	upload := workFlow{Flow: "file", Count: 1, Size: 60_000 * scale}
	steps := []func() error{func() error { return g.reconnect(ctx, time.Duration(scale)*5*time.Second) }}
	for _, f := range []workFlow{g.chat, edits, jobs, download} {
		steps = append(steps, func() error { return g.transfer(ctx, g.partner, g.client, f) })
	}
	for _, f := range []workFlow{g.chat, edits, upload} {
		steps = append(steps, func() error { return g.transfer(ctx, g.client, g.partner, f) })
	}
	return together(steps...)
}

// chatBesideFiles fills the line again, now that the senders have measured it and no first queue excuses a wait. Each
// file takes the line twice as long as any chat message may wait.
func (g *workGroup) chatBesideFiles(ctx context.Context) error {
	file := workFlow{Flow: "file", First: 1, Count: 1, Size: int(4*allowedWait.Seconds()) * phoneLine.Rate / 8}
	chat := workFlow{Flow: "chat", First: g.chat.Count, Count: 20, Size: 50, PauseMs: chatPauseMs}
	exchange := func(from, to *side) error {
		return both(
			func() error { return g.transfer(ctx, from, to, file) },
			func() error { return g.transfer(ctx, from, to, chat) })
	}
	err := both(
		func() error { return exchange(g.client, g.partner) },
		func() error { return exchange(g.partner, g.client) })
	return errors.Join(err, g.judgeChat(g.client, g.partner, chat, 0), g.judgeChat(g.partner, g.client, chat, 0))
}

// reconnect resets the client's socket after a while. The bytes in flight are those whose acknowledgement, a small
// message, may still be waiting.
func (g *workGroup) reconnect(ctx context.Context, after time.Duration) error {
	if err := sleep.For(ctx, after-allowedWait); err != nil {
		return err
	}
	before := g.bytes.Load()
	if err := sleep.For(ctx, allowedWait); err != nil {
		return err
	}
	g.inFlight = g.bytes.Load() - before
	g.stage.note("the socket of %s is reset", g.client.name)
	cutAt := time.Now()
	if g.proxy.Cut() == 0 {
		return fmt.Errorf("%s had no socket to reset", g.client.name)
	}
	back, err := g.client.news.wait(ctx, eventNode, func(e event) bool { return e.Text == "live" && e.at.After(cutAt) })
	g.backAt = back.at
	g.stage.note("%s is connected again", g.client.name)
	return err
}

// judge checks what the clients reported, and adds their messages to the stage's history.
func (g *workGroup) judge() (err error) {
	for s, allowedLosses := range map[*side]int{g.client: 1, g.partner: 0} {
		for _, e := range s.news.of("problem") {
			err = errors.Join(err, fmt.Errorf("%s at %v: %s", s.name, e.at.Sub(g.stage.begun), e.Text))
		}
		if losses := s.nodeLosses(); losses != allowedLosses {
			err = errors.Join(err, fmt.Errorf("%s lost its socket %d times, want %d", s.name, losses, allowedLosses))
		}
	}
	g.record(g.client, g.partner)
	g.record(g.partner, g.client)
	return errors.Join(err,
		g.judgeChat(g.client, g.partner, g.chat, firstQueue),
		g.judgeChat(g.partner, g.client, g.chat, firstQueue))
}

// record adds the messages of one direction to the history, with each flow as a lane. Every message must arrive.
func (g *workGroup) record(from, to *side) {
	st := g.stage
	add := func(e event, r history.Record) {
		r.At = uint64(e.at.Sub(st.begun).Milliseconds())
		r.Message = fmt.Sprint(from.name, " ", e.Text, " ", e.Count)
		st.records = append(st.records, r)
	}
	for _, e := range from.news.of("sent") {
		st.wants.sent++
		add(e, history.Record{End: from.name, Kind: history.Posted, From: from.name, To: to.name, Lane: e.Text})
		add(e, history.Record{End: from.name, Kind: history.Settled, Outcome: history.OutcomeDelivered})
	}
	for _, e := range to.news.of("received") {
		add(e, history.Record{End: to.name, Kind: history.Delivered, From: from.name, To: to.name, Path: "relay"})
	}
}

// judgeChat checks how long the chat messages of one direction waited, beyond the line's delay. A few may be late
// while the senders measure the line. Until the excused time after the reconnect, all may wait that much longer.
func (g *workGroup) judgeChat(from, to *side, chat workFlow, excused time.Duration) error {
	sentAt := map[int]time.Time{}
	for _, e := range from.news.of("sent") {
		if chat.has(e) {
			sentAt[e.Count] = e.at
		}
	}
	var longest, arrival time.Duration
	late := 0
	for _, e := range to.news.of("received") {
		if !chat.has(e) {
			continue
		}
		start := sentAt[e.Count]
		if start.Before(g.backAt) && e.at.After(g.backAt) {
			start = g.backAt // a reconnect is no other traffic
		}
		waited := e.at.Sub(start) - phoneLine.Delay
		if start.Before(g.backAt.Add(excused)) {
			waited -= excused
		}
		if waited > allowedWait {
			late++
		}
		if waited > longest {
			longest = waited
			arrival = e.at.Sub(g.stage.begun)
		}
	}
	figure := to.name + "ChatWaitMs"
	other, _ := g.stage.seen[figure].(int64)
	g.stage.seen[figure] = max(other, longest.Milliseconds())
	if longest > 2*allowedWait || 10*late > len(sentAt) {
		return fmt.Errorf("%d of %d chat messages to %s waited over %v, and one for %v until %v",
			late, len(sentAt), to.name, allowedWait, longest, arrival)
	}
	return nil
}

// compareBytes checks that nothing crossed the slow line twice. Both clients have been connected equally long.
func (st *stage) compareBytes(slow, fast *workGroup) error {
	ratio := float64(slow.bytes.Load()-slow.inFlight) / float64(fast.bytes.Load())
	st.seen["bytes"] = map[string]int64{"slow": slow.bytes.Load(), "inFlight": slow.inFlight, "fast": fast.bytes.Load()}
	if ratio > maxByteRatio {
		return fmt.Errorf("the slow line carried %.2f times the bytes of the fast one, want at most %v", ratio, maxByteRatio)
	}
	return nil
}
