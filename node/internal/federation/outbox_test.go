package federation_test

import (
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/drops"
)

// strand stops a durable Broker while these messages wait for the peer.
func (p *pair) strand(messages ...*broker.Message) {
	p.t.Helper()
	p.makeDurable()
	p.disconnect()
	var results []chan error
	for _, m := range messages {
		results = append(results, p.forward(m))
	}
	pass(time.Second)
	p.stopNear()
	for _, result := range results {
		if err := <-result; !errors.Is(err, broker.ErrDoubt) {
			p.t.Fatalf("a send that the node will resume got %v", err)
		}
	}
	p.reconnect()
}

func (p *pair) expectStored(want int) {
	p.t.Helper()
	if got := p.stored(); got != want {
		p.t.Errorf("%d messages are stored, want %d", got, want)
	}
}

func TestStoredMessagesGoFirstAfterARestartAndOnlyOnce(t *testing.T) {
	withPair(t, "", func(_ *testing.T, p *pair) {
		p.strand(numbered(farQueue, 0), numbered(farQueue, 1), numbered(farQueue, 2))
		p.startNear()
		p.expectConfirmed(p.forward(numbered(farQueue, 3)))
		p.expectWaiting("q", 0, 1, 2, 3)
		p.expectStored(0)
	})
}

func TestAMessageLeavesOnlyWhenItIsStored(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		p.makeDurable()
		p.warmUp()
		resume := p.log.Pause()
		result, recorded := make(chan error, 1), false
		batch := broker.Batch{Sends: []*broker.Message{numbered(farQueue, 0)}, Record: func() { recorded = true }}
		p.near.Commit(batch, func(err error) { result <- err })
		pass(time.Second)
		p.expectWaiting("q")
		resume()
		p.expectStored(1)
		p.expectConfirmed(result)
		p.expectWaiting("q", 0)
		if !recorded {
			t.Error("the batch's record was not stored")
		}

		p.log.Full.Store(true)
		if err := <-p.forward(numbered(farQueue, 1)); err == nil || errors.Is(err, broker.ErrAway) {
			t.Errorf("with a full disk, got %v", err)
		}
		pass(time.Second)
		p.expectWaiting("q", 0)
	})
}

func TestACrashBeforeTheAnswerDuplicatesNothing(t *testing.T) {
	withPair(t, "", func(_ *testing.T, p *pair) {
		p.makeDurable()
		p.warmUp()
		p.forwardAll(farQueue, 0, 1, 2)
		pass(delay)
		p.expectWaiting("q", 0, 1, 2)
		p.crashNear()
		p.expectStored(3)
		p.startNear()
		pass(recovery)
		p.expectWaiting("q", 0, 1, 2)
		p.expectStored(0)
	})
}

func TestASendThatHasFailedIsNotResumed(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		p.makeDurable()
		p.disconnect()
		if err := <-p.forward(numbered(farQueue, 0)); !errors.Is(err, broker.ErrAway) {
			t.Errorf("got %v", err)
		}
		p.expectStored(0)
	})
}

func TestStoredMessagesForAFullQueueHoldUpNoOtherQueue(t *testing.T) {
	withPair(t, "addressSettings: [{match: q, maxMessages: 1}]", func(t *testing.T, p *pair) {
		p.strand(numbered(farQueue, 0), numbered(farQueue, 1), numbered(farQueue, 2), numbered(otherQueue, 3))
		p.startNear()
		p.expectConfirmed(p.forward(numbered(otherQueue, 4)))
		p.expectWaiting("other", 3, 4)

		start, traffic := time.Now(), p.there.Passed.Load()
		err := <-p.forward(numbered(farQueue, 5))
		if !errors.Is(err, broker.ErrAway) || errors.Is(err, broker.ErrDoubt) {
			t.Errorf("a send behind the stored messages got %v", err)
		}
		expectElapsed(t, start, 10*time.Second, 10*time.Second)
		if used := p.there.Passed.Load() - traffic; used > 20<<10 { // about twenty tries
			t.Errorf("the retries of 10 s took %d bytes", used)
		}

		c := p.consume(0)
		for n := range 3 {
			c.Grant(1)
			pass(time.Second)
			accept(c.expect(n))
		}
		p.expectStored(0)
	})
}

func TestStoredMessagesThatExpireOrAreRefusedAreCountedAsDropped(t *testing.T) {
	withPair(t, "addressSettings: [{match: other, autoCreateAddresses: false}]", func(t *testing.T, p *pair) {
		expiring := numbered(farQueue, 0)
		expiring.Expires = time.Now().Add(time.Minute)
		p.strand(expiring, numbered(otherQueue, 1), numbered(farQueue, 2))
		pass(time.Minute)
		p.startNear()
		pass(time.Second)
		p.expectWaiting("q", 2)
		p.expectStored(0)
		got := p.near.Drops.Counts()
		maps.DeleteFunc(got, func(_ drops.Reason, count uint64) bool { return count == 0 })
		if !maps.Equal(got, map[drops.Reason]uint64{drops.Expired: 1, drops.Undeliverable: 1}) {
			t.Errorf("the drops are %v", got)
		}
	})
}

func TestStoredMessagesOutlastAnOutageAndTheRemovalOfTheirPeer(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		p.strand(numbered(farQueue, 0), numbered(farQueue, 1))
		peers := p.peers
		p.peers = nil
		p.startNear()
		testbed.Check(t, p.near.Send(localQueue, numbered(localQueue, 9)))
		p.stopNear()

		p.peers = peers
		p.disconnect()
		for range 2 { // the first run stops in the middle of its retries
			p.startNear()
			pass(12 * time.Second)
			p.expectStored(2)
			p.stopNear()
		}
		p.startNear()
		pass(12 * time.Second)
		p.reconnect()
		pass(recovery)
		p.expectWaiting("q", 0, 1)
	})
}
