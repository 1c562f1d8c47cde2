package native

import (
	"encoding/json"
	"hash/crc32"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/fanout"
	"github.com/hyroute/hyroute/node/internal/feed"
	"github.com/hyroute/hyroute/node/internal/protocol/nativewire"
	"github.com/hyroute/hyroute/runtime/message"
)

// feedShards is the number of topicFeeds. They send in parallel, so a topic seldom waits for the rounds of a busy one.
const feedShards = 8

// The limits of awaitPublishers.
const (
	longRound = 4 * time.Millisecond
	maxPause  = 10 * time.Millisecond
	maxPauses = 8
)

// topicFeeds has what the feedSenders of some topics share.
type topicFeeds struct {
	broker broker.Broker
	feeder *feed.Feeder

	mu        sync.Mutex              // guards the following, and those feedSenders
	encoded   map[encoding]*feed.Item // emptied after each round
	unflushed []*feedSender           // those with new deliveries
	granting  []*feedSender           // those that have work for the broker after this round
}

// An encoding identifies the deliveries that look the same to their clients.
type encoding struct {
	message  *broker.Message
	again    bool
	revision uint64
	expires  int64
}

// StartFeeds lets non-durable subscriptions use feeds until done is closed. It is for the node's own runtime, and must
// precede the first Handle.
func (s *Service) StartFeeds(done <-chan struct{}, hub *fanout.Hub, connections *feed.Connections) {
	for range feedShards {
		all := &topicFeeds{broker: s.Broker}
		options := feed.Options{Locked: all.locked, Hub: hub, Connections: connections, Send: all.send}
		all.feeder = feed.NewFeeder(options)
		s.feeds = append(s.feeds, all)
		go all.feeder.Run(done)
	}
}

// feedsOf returns the shard for the subscribers of a topic or pattern, or nil without StartFeeds.
func (s *Service) feedsOf(at string) *topicFeeds {
	if len(s.feeds) == 0 {
		return nil
	}
	return s.feeds[crc32.ChecksumIEEE([]byte(at))%feedShards]
}

func (all *topicFeeds) locked(action func()) {
	all.mu.Lock()
	defer all.mu.Unlock()
	action()
}

// encode returns a delivery's item. mu is held.
func (all *topicFeeds) encode(key encoding) *feed.Item {
	m := key.message
	if item := all.encoded[key]; item != nil {
		return item
	}
	head, _ := json.Marshal(struct { // the info is valid JSON, and nothing else can fail
		From        string          `json:"from"`
		User        string          `json:"user,omitempty"`
		Info        json.RawMessage `json:"info,omitempty"`
		Redelivered bool            `json:"redelivered,omitempty"`
		Revision    uint64          `json:"revision,omitempty"`
		Expires     int64           `json:"expires,omitempty"`
		message.Properties
	}{m.To.String(), m.User, []byte(m.Info), key.again, key.revision, key.expires, nativewire.Properties(m)})
	if all.encoded == nil {
		all.encoded = map[encoding]*feed.Item{}
	}
	item := feed.NewItem(head, m.Body)
	all.encoded[key] = item
	return item
}

// Flush implements broker.Flusher. A message's packets share a round, so it crosses to another node only once.
func (all *topicFeeds) Flush() {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, s := range all.unflushed {
		s.schedule()
	}
	clear(all.unflushed)
	all.unflushed = all.unflushed[:0]
	all.feeder.Wake() // also without a packet, because encoded must be emptied
}

// send sends a round once the node has stored its messages, and then does the work that needs the broker.
func (all *topicFeeds) send(round feed.Round) {
	var err error
	if len(round.Session)+len(round.Socket) > 0 {
		err = all.broker.Sync()
	}
	began := time.Now()
	if err == nil {
		all.feeder.Send(round)
	} else {
		for _, p := range round.Session {
			p.Finish(err)
		}
	}
	all.mu.Lock()
	granting := all.granting
	all.granting = nil
	if len(all.unflushed) == 0 || len(all.encoded) > maxUnsent { // otherwise a publish is under way
		all.encoded = nil
	}
	all.mu.Unlock()
	for _, s := range granting {
		s.grant()
	}
	all.awaitPublishers(time.Since(began))
}

// awaitPublishers delays the round after a long one while the broker is still copying messages to the subscriptions.
// Small packets would otherwise take the processor time that a backlog of publishes needs.
func (all *topicFeeds) awaitPublishers(roundTime time.Duration) {
	if roundTime < longRound {
		return
	}
	for pauses := 0; pauses < maxPauses && all.isPublishing(); pauses++ {
		time.Sleep(min(roundTime/4, maxPause))
	}
}

func (all *topicFeeds) isPublishing() bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	return len(all.unflushed) > 0
}
