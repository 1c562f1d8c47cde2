package federation_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hyroute/hyroute/node/broker"
)

func accepting(d *broker.Delivery, sends ...*broker.Message) broker.Batch {
	return broker.Batch{Sends: sends, Settlements: []broker.Settlement{{Delivery: d, Outcome: broker.Accepted}}}
}

func TestAFailedCommitMayDuplicateButLosesNothing(t *testing.T) {
	closedQueue := queueAt(farDomain, "closed")
	for name, x := range map[string]struct {
		remote    *broker.Message
		local     []int // the local queue takes two
		succeeds  bool
		inDoubt   bool
		forwarded []int
	}{
		"success":                {numbered(otherQueue, 1), []int{2, 3}, true, false, []int{9, 1}},
		"the peer refuses":       {numbered(closedQueue, 1), []int{2, 3}, false, false, []int{9}},
		"the local part refuses": {numbered(otherQueue, 1), []int{2, 3, 4}, false, true, []int{9, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			withPair(t, "addressSettings: [{match: closed, autoCreateAddresses: false}]", func(t *testing.T, p *pair) {
				p.fill(0)
				p.expectConfirmed(p.forward(numbered(otherQueue, 9)))
				c := p.consume(1)
				pass(time.Second)
				batch := accepting(c.expect(0)[0], x.remote)
				for _, n := range x.local {
					batch.Sends = append(batch.Sends, numbered(localQueue, n))
				}
				err := broker.CommitWait(p.near, batch)
				retried := errors.Is(err, broker.ErrFull) // by the caller, who would forward the message twice
				if (err == nil) != x.succeeds || errors.Is(err, broker.ErrDoubt) != x.inDoubt || retried {
					t.Errorf("got %v", err)
				}
				wantLocal, wantBack := []int(nil), []int{0}
				if x.succeeds {
					wantLocal, wantBack = x.local, nil
					if err := broker.CommitWait(p.near, batch); !errors.Is(err, broker.ErrSettled) {
						t.Errorf("a second commit got %v", err)
					}
				}
				c.Close()
				p.expectWaiting("q", wantBack...)
				p.expectWaiting("other", x.forwarded...)
				if got := numbersOf(must(p.near.Queue(localQueue)).Browse()); !slices.Equal(got, wantLocal) {
					t.Errorf("the local queue has %v, want %v", got, wantLocal)
				}
			})
		})
	}
}
