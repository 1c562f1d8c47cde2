//go:build linux

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/history"
	"github.com/hyroute/hyroute/runtime/address"
)

// lateListener: messages to an address that nobody has yet arrives when somebody has it, in order; to one that nobody ever has, they are rejected
// at their deadline, and not before.
func lateListener(ctx context.Context, st *stage) error {
	const away, deadline = 2 * time.Second, 4 * time.Second
	ctx, stop := context.WithTimeout(ctx, patience)
	defer stop()
	st.wants = wants{sent: 101, refused: "not-found"}
	if err := st.enter(ctx, nil); err != nil {
		return err
	}
	if err := st.a.connect(ctx, st.joining(st.a)); err != nil {
		return err
	}
	domain := "hyperty://" + address.MustParse(st.a.address).Domain()
	var connected time.Duration
	st.checks = append(st.checks, func(records []history.Record) error { return cameLate(records, connected, deadline) })
	begun := time.NewTimer(away)
	defer begun.Stop()
	return both(
		func() error {
			if err := st.a.stream(ctx, plan{To: domain + "/late", Count: 100, Rate: 50, Deadline: int((10 * time.Second).Milliseconds())}); err != nil {
				return err
			}
			return st.a.stream(ctx, plan{To: domain + "/never", Count: 1, Rate: 1, First: 100, Deadline: int(deadline.Milliseconds())})
		},
		func() error {
			select {
			case <-begun.C:
			case <-ctx.Done():
				return ctx.Err()
			}
			join := st.joining(st.b)
			join.Name = "late"
			err := st.b.connect(ctx, join)
			connected = st.since()
			return err
		},
	)
}

// cameLate says so if the first message was not there soon after its listener, or if one was given up before its deadline.
func cameLate(records []history.Record, connected, deadline time.Duration) error {
	var posted, rejected, first time.Duration
	for _, r := range records {
		at := time.Duration(r.At) * time.Millisecond
		switch {
		case r.Kind == history.Delivered && first == 0:
			first = at
		case r.Kind == history.Posted:
			posted = max(posted, at) // of the last one, that nobody gets
		case r.Kind == history.Settled && r.Outcome == history.OutcomeRejected:
			rejected = at
		}
	}
	if waited := first - connected; waited > time.Second {
		return fmt.Errorf("the first message came %v after its listener", waited)
	}
	if waited := rejected - posted; waited < deadline-50*time.Millisecond || waited > deadline+time.Second {
		return fmt.Errorf("the message that nobody gets was given up after %v, and not after %v", waited, deadline)
	}
	return nil
}
