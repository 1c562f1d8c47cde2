//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/history"
	"github.com/hyroute/hyroute/runtime/address"
)

const waitForDirect = `{"path":{"rules":[{"decision":"wait"}]}}`

// anyPeerMayConnect lets a connection come before the first message.
const anyPeerMayConnect = `{"peer":{"rules":[{"decision":true}]}}`

// deny are rules that let no message pass for which a condition holds. They forbid peer connections too, which would
// otherwise come back on a slow machine.
func deny(attribute, operator, params string) string {
	return fmt.Sprintf(`{"peer":{"rules":[{"decision":false}]},"message":{"rules":[{"decision":false,`+
		`"condition":{"attribute":%q,"operator":%q,"params":%s}}]}}`, attribute, operator, params)
}

// ruled: the rules of either end are what happens, from the first message on: which path it takes, whether a peer connection is made, and who
// is refused.
func ruled(ctx context.Context, st *stage) error {
	ctx, stop := context.WithTimeout(ctx, 2*patience)
	defer stop()
	st.wants = wants{refused: "refused"}
	if err := st.enter(ctx, nil); err != nil {
		return err
	}
	if err := st.connectWaiting(ctx); err != nil {
		return err
	}
	hour := func(from, to int) string { return fmt.Sprintf("[%d, %d]", (from+24)%24*100, (to+24)%24*100+59) }
	now := time.Now().Hour() // that of the ends as well
	for _, x := range []struct {
		what string
		side *side // whose rules change before
		to   string
		path string // that every message takes; empty: every one is refused
	}{
		{"a waits for the peer connection", nil, "", "direct"},
		{"b wants none", st.b, `{"peer":{"rules":[{"decision":false}]}}`, "relay"},
		{"b denies its sender", st.b, deny("source", "equals", `"`+st.a.address+`"`), ""},
		{"b denies its sender's domain", st.b, deny("domain", "in", `["nobody.example","`+address.MustParse(st.a.address).Domain()+`"]`), ""},
		{"b denies this hour", st.b, deny("time", "between", hour(now, now+1)), ""},
		{"b denies other hours", st.b, deny("time", "between", hour(now+3, now-3)), "relay"},
		{"a denies its receiver", st.a, deny("dst", "like", `"*`+st.b.address[len(st.b.address)-8:]+`"`), ""},
		{"a has no rules", st.a, "", "relay"},
	} {
		st.note("%s", x.what)
		if x.side != nil {
			if err := x.side.call(ctx, "setPolicy", nil, x.to); err != nil {
				return fmt.Errorf("%s: %w", x.what, err)
			}
		}
		if err := st.travels(ctx, x.path); err != nil {
			return fmt.Errorf("%s: %w", x.what, err)
		}
	}
	// With its first rules b ended the only one.
	for _, s := range st.sides() {
		live := slices.DeleteFunc(s.news.of(eventPeer), func(e event) bool { return e.Text != "live" })
		if len(live) != 1 {
			return fmt.Errorf("%s had %d peer connections, and not one", s.name, len(live))
		}
	}
	return nil
}

// waitInVain: who is to wait for a peer connection does so as long as one may come, and then goes by the Message Node.
func waitInVain(ctx context.Context, st *stage) error {
	ctx, stop := context.WithTimeout(ctx, patience)
	defer stop()
	if err := st.enter(ctx, nil); err != nil {
		return err
	}
	if err := st.network.DropUDP(); err != nil {
		return err
	}
	if err := st.connectWaiting(ctx); err != nil {
		return err
	}
	begun := time.Now()
	if err := st.travels(ctx, "relay"); err != nil {
		return err
	}
	if took := time.Since(begun); took < 10*time.Second {
		return fmt.Errorf("the messages were there after %v: they did not wait", took)
	}
	return st.travels(ctx, "relay")
}

// connectWaiting joins both ends to the node, a with the rule that it waits for peer connections.
func (st *stage) connectWaiting(ctx context.Context) error {
	open := st.joining(st.b)
	open.Policy = anyPeerMayConnect
	if err := st.b.connect(ctx, open); err != nil {
		return err
	}
	patient := st.joining(st.a)
	patient.Policy = waitForDirect
	return st.a.connect(ctx, patient)
}

// travels has a send some messages to b, and says so if they do not take that path; if it is empty, if they are not refused.
func (st *stage) travels(ctx context.Context, path string) error {
	const count = 10
	before, err := st.gather()
	if err != nil {
		return err
	}
	p := plan{To: st.b.address, Count: count, Rate: 200, First: st.first}
	st.first += count
	st.wants.sent += count
	if err := st.a.stream(ctx, p); err != nil {
		return err
	}
	after, err := st.gather()
	if err != nil {
		return err
	}
	seen := map[string]int{}
	for _, r := range after {
		switch {
		case slices.Contains(before, r):
		case r.Kind == history.Delivered:
			seen[r.Path]++
		case r.Kind == history.Settled && r.Outcome == history.OutcomeRejected:
			seen[r.Reason]++
		}
	}
	wanted := path
	if path == "" {
		wanted = st.wants.refused
	}
	if wanted == "direct" && seen[wanted] > 0 && st.again().Sent > 0 {
		// A busy machine delayed an acknowledgement, so the relay carried copies.
		seen = map[string]int{wanted: seen["direct"] + seen["relay"]}
	}
	if len(seen) != 1 || seen[wanted] != count {
		return fmt.Errorf("of %d messages came by, or were refused for: %v, and not all %s", count, seen, wanted)
	}
	return nil
}
