//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/chromium"
)

func init() {
	standaloneCases = append(standaloneCases, standaloneCase{"room", "chromium-firefox-native", busy, roomUnderFaults})
}

const (
	roomAgreement   = 5 * time.Second
	roomStepTimeout = 2 * time.Minute
)

// roomRun is the state of the room case.
type roomRun struct {
	*trial
	present roomMembers
	victim  *roomMember // the tab that is killed
	late    error       // limits on time that were exceeded
}

// roomUnderFaults has browsers and programs join one room at once, and broadcast through a series of faults.
func roomUnderFaults(ctx context.Context, t *trial) (err error) {
	// A round is 372 deliveries. Two rounds a second saturate two cores, and Firefox then fails to connect directly.
	counts, pauseMs := map[kind]int{chrome: 8, fox: 4, program: 4}, 3000
	if t.settings.short {
		counts, pauseMs = map[kind]int{chrome: 2, fox: 1, program: 1}, 200
	}
	ctx, stop := context.WithTimeout(ctx, 10*time.Minute)
	defer stop()
	if err := t.node.start(ctx); err != nil {
		return err
	}
	members, err := t.startRoomMembers(ctx, counts)
	defer func() {
		for _, m := range members {
			if log := m.log(); log != "" {
				t.note("%s logged:\n%s", m.name, log)
			}
			err = errors.Join(err, m.close())
		}
	}()
	if err != nil {
		return err
	}
	t.seen["members"] = len(members)
	r := &roomRun{trial: t, present: members, victim: members[1]}
	if err := r.join(ctx); err != nil {
		return err
	}
	if err := r.broadcastDuring(ctx, pauseMs, r.faults); err != nil {
		return err
	}
	complete := r.untilEachPair(ctx, "complete", func(from *roomMember, d roomDelivery) bool {
		return d.Number == from.sent-1
	})
	converged := r.until(ctx, "converged", func() error { return r.present.compareDocuments(ctx, t.seen) })
	t.records = members.history(r.victim)
	err = errors.Join(complete, converged, judgeRoom(t.line, t.records), r.present.onlyLost(r.victim), r.leave(ctx))
	return errors.Join(err, r.late)
}

// leave has one tab leave, which shows that the restarted node knows all members.
func (r *roomRun) leave(ctx context.Context) error {
	began := time.Now()
	if err := r.present[0].call(ctx, "leaveRoom", nil); err != nil {
		return err
	}
	r.present = r.present[1:]
	return r.agree(ctx, "agreedAfterLeave", began)
}

func (r *roomRun) join(ctx context.Context) error {
	began := time.Now()
	if err := r.present.each(func(m *roomMember) error { return m.call(ctx, "joinRoom", nil, "review") }); err != nil {
		return err
	}
	return r.agree(ctx, "agreedAfterJoin", began)
}

func (r *roomRun) broadcastDuring(ctx context.Context, pauseMs int, meanwhile func(context.Context) error) error {
	senders := r.present
	return both(func() error {
		return senders.each(func(m *roomMember) error {
			if m == r.victim {
				return m.tab.Eval(ctx, fmt.Sprintf("void end.broadcast(%d)", pauseMs), nil)
			}
			return m.call(ctx, "broadcast", &m.sent, pauseMs)
		})
	}, func() error {
		err := meanwhile(ctx)
		return errors.Join(err, r.present.each(func(m *roomMember) error { return m.call(ctx, "stopBroadcast", nil) }))
	})
}

func (r *roomRun) faults(ctx context.Context) error {
	allUse := func(step, path string) func() error {
		return func() error {
			err := r.untilEachPair(ctx, step, func(_ *roomMember, d roomDelivery) bool { return d.Path == path })
			r.late = errors.Join(r.late, err) // delivery is still worth checking
			return nil
		}
	}
	for _, step := range []func() error{
		allUse("direct", "direct"),
		r.network.DropUDP,
		allUse("relayAfterCut", "relay"),
		func() error { return r.killTab(ctx) },
		// Without direct paths, the restart hits messages in flight.
		func() error { return r.restartNode(ctx) },
		r.network.PassUDP,
		allUse("directAgain", "direct"),
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (r *roomRun) restartNode(ctx context.Context) error {
	if r.settings.short { // a busy machine can delay a member's return beyond the default
		r.node.arguments = append(r.node.arguments, "--room-grace", roomStepTimeout.String())
	}
	if _, err := r.node.again(ctx, time.Second); err != nil {
		return err
	}
	back := uint64(time.Now().UnixMilli())
	return r.untilEachPair(ctx, "resumedAfterRestart", func(_ *roomMember, d roomDelivery) bool { return d.At > back })
}

func (r *roomRun) killTab(ctx context.Context) error {
	r.present = slices.DeleteFunc(slices.Clone(r.present), func(m *roomMember) bool { return m == r.victim })
	if err := r.victim.tab.(*chromium.Page).Crash(ctx); err != nil {
		return err
	}
	return r.agree(ctx, "agreedAfterKill", time.Now())
}

// agree waits until every member lists exactly those present, and records how long after began that was.
func (r *roomRun) agree(ctx context.Context, step string, began time.Time) error {
	ctx, stop := context.WithTimeout(ctx, roomStepTimeout)
	defer stop()
	var addresses []string
	for _, m := range r.present {
		addresses = append(addresses, m.address)
	}
	slices.Sort(addresses)
	want := strings.Join(addresses, " ")
	err := r.present.each(func(m *roomMember) error {
		_, err := m.news.wait(ctx, "members", func(e event) bool { return e.Text == want })
		m.news.forget("members")
		return err
	})
	if err != nil {
		return fmt.Errorf("%s: %w", step, err)
	}
	if took := r.finished(step, began); took > roomAgreement && !r.settings.short {
		r.late = errors.Join(r.late, fmt.Errorf("%s took %v, more than %v", step, took, roomAgreement))
	}
	return nil
}

// untilEachPair waits until, for every sender and receiver, the latest delivery has once been as wanted.
func (r *roomRun) untilEachPair(ctx context.Context, step string, wanted func(*roomMember, roomDelivery) bool) error {
	reached := map[string]bool{}
	return r.until(ctx, step, func() error {
		if err := r.present.each(func(m *roomMember) error { return m.refresh(ctx) }); err != nil {
			return err
		}
		var behind []string
		for _, to := range r.present {
			for _, from := range r.present {
				name := from.name + " to " + to.name
				d, heard := to.latest[from.address]
				if reached[name] = reached[name] || from == to || heard && wanted(from, d); !reached[name] {
					behind = append(behind, fmt.Sprintf("%s (%d by %q)", name, d.Number, d.Path))
				}
			}
		}
		if len(behind) > 0 {
			return fmt.Errorf("%d pairs are behind: %s", len(behind), strings.Join(behind, ", "))
		}
		return nil
	})
}

// until repeats check until it passes, and returns its last error if it never does.
func (r *roomRun) until(ctx context.Context, step string, check func() error) error {
	began := time.Now()
	for tick := time.Tick(500 * time.Millisecond); ; <-tick {
		err := check()
		if err == nil {
			r.finished(step, began)
			return nil
		}
		if ctx.Err() != nil || time.Since(began) > roomStepTimeout {
			return fmt.Errorf("%s: %w", step, err)
		}
	}
}

func (r *roomRun) finished(step string, began time.Time) time.Duration {
	took := time.Since(began)
	r.note("%s", step)
	r.seen[step+"Ms"] = took.Milliseconds()
	return took
}
