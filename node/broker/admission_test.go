package broker

import (
	"errors"
	"fmt"
	"maps"
	"testing"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
	"github.com/hyroute/hyroute/runtime/address"
)

func TestNothingNewIsStoredOnceTheReserveIsUsed(t *testing.T) {
	log := &journaltest.Log{}
	f := restoreFixture(t, log, Settings{})
	f.put("waiting")
	f.must(f.post(&Message{To: topicAt("state"), Body: []byte("on"), QoS: 1, Retain: true}))
	old := f.subscribe("old", "t")
	f.must(f.ensure(topicAt("t")))
	f.must(f.Sync())
	log.Exhausted.Store(true)
	before := f.resources().journal.Stats().LiveBytes

	_, subscription := f.Subscription(ID{Name: "new"}, Settings{})
	_, named := f.Queue(address.Destination{Routing: address.Multicast, Name: "t", Queue: "q"})
	for what, err := range map[string]error{
		"subscription": subscription, "named queue": named,
		"queue":                  f.Create(Address{Destination: queueAt("new")}),
		"binding":                old.TryBind(Binding{Filter: "other", QoS: 1}),
		"empty retained message": f.post(&Message{To: topicAt("t"), QoS: 1, Retain: true}),
	} {
		if !errors.Is(err, ErrDiskFull) {
			t.Errorf("a new %s: %v", what, err)
		}
	}
	old.Add(&Message{To: topicAt("state"), Stored: true}, Binding{Filter: "state", QoS: 1})
	if after := f.resources().journal.Stats().LiveBytes; after != before {
		t.Errorf("%d bytes were stored", after-before)
	}

	f.subscribe("old", "t") // its client is back
	f.must(f.post(&Message{To: topicAt("state"), QoS: 1, Retain: true}))
	f.must(CommitWait(f, Batch{Settlements: []Settlement{{employ(t, f.queue("q"), 1).has[0], Accepted}}}))
}

func TestPublishNeedsDiskSpaceForEachSubscription(t *testing.T) {
	f := restoreFixture(t, &journaltest.Log{Slack: 64 << 20}, Settings{}) // a compaction would make room
	for i := range 1000 {
		f.subscribe(fmt.Sprint(i), "t")
	}
	f.must(f.post(textTo(queueAt("q"), "first")))
	f.LimitDisk(f.resources().journal.Stats().LogBytes + 10_000)
	f.fails(f.post(sentBy("", topicAt("t"), 1)), ErrDiskFull)
	f.must(f.post(textTo(queueAt("q"), "second")))
}

func TestWhoPaysForANamedQueue(t *testing.T) {
	named := address.Destination{Routing: address.Multicast, Name: "t", Queue: "q"}
	settings := Settings{DeadLetter: queueAt("dead")}
	sender, owner := journal.QuotaKey{User: "shop"}, journal.QuotaKey{User: "eve", Receiver: true}
	for name, c := range map[string]struct {
		queue Address
		to    address.Destination
		pays  journal.QuotaKey
	}{
		"its creator":               {Address{User: "eve"}, topicAt("t"), owner},
		"nobody, without one":       {Address{}, topicAt("t"), journal.QuotaKey{}},
		"the sender, if direct":     {Address{User: "eve"}, named, sender},
		"the sender, if configured": {Address{Lasting: true}, topicAt("t"), sender},
	} {
		t.Run(name, func(t *testing.T) {
			log := &journaltest.Log{}
			f := limited(restoreFixture(t, log, settings))
			c.queue.Destination = named
			f.must(f.ensure(named))
			f.must(f.CreateQueue(c.queue))
			before := f.usages()
			f.must(f.post(sentBy("shop", c.to, 1000)))
			after := f.usages()
			for _, p := range []journal.QuotaKey{sender, owner} {
				if grown := after[p] > before[p]; grown != (p == c.pays) {
					t.Errorf("%+v: %d bytes before, and %d after", p, before[p], after[p])
				}
			}
			restored := restoreFixture(t, log.Crash(), settings).usages()
			if !c.queue.Lasting && !maps.Equal(restored, after) {
				t.Errorf("%v before the restart, and %v after it", after, restored)
			}
			q, err := f.Queue(named)
			f.must(err)
			if employ(t, q, 1).has[0].Reject(); c.to != named && f.usages()[sender] > 0 {
				t.Error("the sender pays for a subscriber's dead letter")
			}
		})
	}
}
