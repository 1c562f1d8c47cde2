package federation

import (
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/jobblame"
)

// A browser reads a peer's queue page by page, without consuming. After the last page, it asks for more whenever Grant
// or Drain is called.
type browser struct {
	*outlet
	queue    *queue
	selector *broker.Selector
	at       broker.Position
	reserved int // bytes of the memory budget that the latest page uses
}

func startBrowser(q *queue, r broker.Receiver, s *broker.Selector) (broker.Consumer, error) {
	o, err := newOutlet(q.peer.budget, r, s)
	if err != nil {
		return nil, err
	}
	b := &browser{outlet: o, queue: q, selector: s}
	if _, err := b.fetch(1); err != nil { // so that a refusal reaches the caller
		b.account.Close()
		return nil, err
	}
	go b.run()
	return b, nil
}

func (b *browser) run() {
	defer b.account.Close()
	for range b.work {
		b.mu.Lock()
		credit := b.credit
		closed := b.closed
		draining := b.drain != nil
		b.mu.Unlock()
		if closed {
			return
		}
		switch more, err := b.fetch(credit); {
		case err != nil:
			b.end(err)
		case more:
			b.wake()
		case draining:
			b.mu.Lock()
			b.finishDrain()
			b.mu.Unlock()
		}
	}
}

func (b *browser) fetch(limit int) (more bool, err error) {
	if limit == 0 {
		return false, nil
	}
	page, err := b.queue.Page(&b.at, b.selector, limit)
	if err != nil {
		return false, err
	}
	b.account.Release(b.reserved)
	b.reserved = 0
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range page {
		if err := b.account.Reserve(deliveryCost(m)); err != nil {
			return false, err
		}
		b.reserved += deliveryCost(m)
		b.ready = append(b.ready, &broker.Delivery{Message: m, Attempt: 1, Giver: b})
	}
	b.deliver()
	return len(page) > 0, nil
}

// Settle implements broker.Giver. A browsed message has nothing to settle.
func (*browser) Settle(*broker.Delivery, broker.Outcome) {}

// Close implements broker.Consumer.
func (b *browser) Close() { b.end(nil) }

// A browser holds no messages and loses none.

func (b *browser) CloseWithBlame(func(*broker.Delivery) jobblame.Blame) { b.Close() }
func (*browser) Losses() *broker.Losses                                 { return nil }
func (*browser) ReachedRevision() uint64                                { return 0 }
