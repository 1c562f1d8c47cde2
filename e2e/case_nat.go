//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/internal/testbed/history"
	"github.com/hyroute/hyroute/internal/testbed/lan"
)

// sameNetwork, as b's router, puts b behind a's.
const sameNetwork lan.RouterKind = "same"

// crossing is a cell of the nat case.
type crossing struct {
	a, b   lan.RouterKind
	server string // stun or turn

	// open says that every WebRTC implementation connects here. A reference that does not would make the cell pass
	// whatever hyroute does.
	open bool

	hiddenNode bool // the node is behind a NAT that does not hairpin, and the ends use only TURN
	light      bool // once the path is direct, one message every 5 s follows
}

func init() {
	var crossings []crossing
	for _, t := range []struct {
		a, b               lan.RouterKind
		withSTUN, withTURN bool
	}{
		{lan.Home, lan.Home, true, true},
		{lan.Double, lan.Home, true, true},
		{lan.Symmetric, lan.Home, false, true},
		{lan.Symmetric, lan.Symmetric, false, true},
		{lan.Home, sameNetwork, true, true},
		{lan.NoUDP, lan.Home, false, false},
		{lan.IPv6, lan.IPv6, true, true},
		{lan.DualStack, lan.DualStack, true, true},
		{lan.IPv6, lan.Home, false, false},
	} {
		crossings = append(crossings,
			crossing{a: t.a, b: t.b, server: "stun", open: t.withSTUN},
			crossing{a: t.a, b: t.b, server: "turn", open: t.withTURN})
	}
	crossings = append(crossings,
		crossing{a: lan.Home, b: lan.Home, server: "turn", open: true, hiddenNode: true},
		crossing{a: lan.Home, b: lan.Home, server: "stun", open: true, light: true})
	m := matrix{name: "nat", atOnce: 4, short: []string{
		"native-native-home-home-stun", "native-native-noudp-home-turn", "native-native-ipv6-ipv6-stun",
		"chromium-chromium-double-home-stun", "firefox-native-symmetric-symmetric-turn",
	}}
	for _, c := range crossings {
		for _, p := range []pair{natives, chromes, foxNative} {
			m.cells = append(m.cells, cell{p.String() + "-" + c.String(), p, c.run})
		}
	}
	matrices = append(matrices, m)
}

func (c crossing) String() string {
	name := fmt.Sprintf("%s-%s-%s", c.a, c.b, c.server)
	switch {
	case c.hiddenNode:
		name += "-nohairpin"
	case c.light:
		name += "-light"
	}
	return name
}

func (c crossing) run(ctx context.Context, st *stage) error {
	if err := c.setUp(ctx, st); err != nil {
		return err
	}
	ctx, stop := context.WithTimeout(ctx, 3*patience)
	defer stop()
	// hyroute goes first, so that it gains nothing from what the reference left in routers and caches.
	direct, err := goesDirect(ctx, st, c.wait())
	if err != nil {
		return err
	}
	if direct && c.light {
		if err := staysDirect(ctx, st); err != nil {
			return err
		}
	}
	bare, err := bareConnects(ctx, st, c.wait())
	st.seen["direct"], st.seen["bare"] = direct, bare
	switch {
	case err != nil:
		return err
	case bare && !direct:
		return errors.New("a bare peer connection gets through, but the messages stayed on the relay")
	case c.open && !bare:
		return errors.New("a bare peer connection does not get through, though these routers allow one")
	case !c.open && bare && c.server == "stun":
		return errors.New("a bare peer connection gets through, though these routers should prevent it")
	}
	return nil
}

// wait is how long an attempt to connect gets. It ends before hyroute makes a second attempt, or with success.
func (c crossing) wait() time.Duration {
	if c.open {
		return 14 * time.Second
	}
	return 8 * time.Second
}

func (c crossing) setUp(ctx context.Context, st *stage) error {
	line := lan.Line{Delay: 10 * time.Millisecond}
	internet, err := lan.NewInternet(c.hiddenNode)
	if err != nil {
		return err
	}
	a, err := internet.Router(c.a, line)
	b := a
	if err == nil && c.b != sameNetwork {
		b, err = internet.Router(c.b, line)
	}
	if err != nil {
		return err
	}
	arguments := []string{"--" + c.server}
	if c.server == "turn" {
		// The TURN server counts the addresses that are reserved for documentation as private.
		arguments = append(arguments, "--turn-private")
	}
	if c.hiddenNode {
		arguments = append(arguments, "--turn-ip", lan.PublicNode)
		st.turn = true
	}
	if err := st.servePublicly(ctx, false, arguments...); err != nil {
		return err
	}
	return st.join(ctx, a, b)
}

// goesDirect has both ends send for a while, and says whether messages then arrive by the direct path both ways.
func goesDirect(ctx context.Context, st *stage, within time.Duration) (bool, error) {
	begun := st.since()
	for st.since() < begun+within {
		if err := st.bothStream(ctx, plan{Count: 25, Rate: 50, First: st.first}); err != nil {
			return false, err
		}
		st.first += 25
		st.wants.sent += 50
		atA, errA := st.a.progress(ctx)
		atB, errB := st.b.progress(ctx)
		if err := errors.Join(errA, errB); err != nil {
			return false, err
		}
		if atA.Path == "direct" && atB.Path == "direct" {
			st.seen["directAfterMs"] = (st.since() - begun).Milliseconds()
			return true, nil
		}
	}
	return false, nil
}

// staysDirect has a send one message every 5 s, and wants each to go direct without a path event.
func staysDirect(ctx context.Context, st *stage) error {
	count := 10
	if st.settings.short {
		count = 3
	}
	changes := func() int { return len(st.a.news.of(eventPath)) + len(st.b.news.of(eventPath)) }
	if err := sleep.For(ctx, time.Second); err != nil {
		return err
	}
	begun, before := st.since(), changes()
	for range count {
		p := plan{To: st.b.address, Count: 1, Rate: 100, First: st.first}
		st.first++
		st.wants.sent++
		if err := errors.Join(sleep.For(ctx, 5*time.Second), st.a.stream(ctx, p)); err != nil {
			return err
		}
	}
	changed := changes() - before
	st.checks = append(st.checks, func(records []history.Record) error {
		relayed := 0
		for _, r := range records {
			if r.Kind == history.Delivered && r.At > uint64(begun.Milliseconds()) && r.Path != "direct" {
				relayed++
			}
		}
		if relayed > 0 || changed > 0 {
			return fmt.Errorf("%d of %d light messages took the relay, with %d path events", relayed, count, changed)
		}
		return nil
	})
	return nil
}

// bareConnects says whether a peer connection without hyroute carries a message each way, with the node's ICE servers.
func bareConnects(ctx context.Context, st *stage, within time.Duration) (bool, error) {
	servers, err := iceServers(ctx, st.origin)
	if err != nil {
		return false, err
	}
	for _, s := range st.sides() {
		options := map[string]any{"servers": servers, "turnOnly": st.turn, "offers": s == st.a}
		if err := s.call(ctx, "bareOpen", nil, options); err != nil {
			return false, fmt.Errorf("%s: open a bare peer connection: %w", s.name, err)
		}
		defer s.call(ctx, "bareClose", nil)
	}
	var signals json.RawMessage
	for begun := st.since(); st.since() < begun+within; {
		heard := true
		for _, s := range st.sides() {
			var state struct {
				Signals json.RawMessage
				Heard   bool
			}
			if err := s.call(ctx, "bareSignal", &state, signals); err != nil {
				return false, fmt.Errorf("%s: signal a bare peer connection: %w", s.name, err)
			}
			if len(state.Signals) > len("null") {
				st.note("%s's bare peer connection signals %s", s.name, state.Signals)
			}
			signals, heard = state.Signals, heard && state.Heard
		}
		if heard {
			st.seen["bareAfterMs"] = (st.since() - begun).Milliseconds()
			return true, nil
		}
		if err := sleep.For(ctx, 100*time.Millisecond); err != nil {
			return false, err
		}
	}
	return false, nil
}

// iceServers asks the node which STUN and TURN servers it gives to its clients.
func iceServers(ctx context.Context, o origin) (json.RawMessage, error) {
	url := "http://127.0.0.1:" + nodePort + "/.well-known/protocolstub/default.json"
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	request.Host = o.host + ":" + nodePort // the URLs of the servers are made from it
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	var stub struct {
		Configuration struct{ ICEServers json.RawMessage }
	}
	if err := json.NewDecoder(response.Body).Decode(&stub); err != nil {
		return nil, fmt.Errorf("read %s: %w", url, err)
	}
	return stub.Configuration.ICEServers, nil
}
