package topics

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/protocol/nativewire"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	// maxRetained is the size of the retained messages beyond which the owner serves a subscriber itself. There, all
	// subscribers share one copy.
	maxRetained = 16 << 10
	fetchSize   = 512 << 10
	// fetchTime is how long a mirror has to report that a subscriber who has returned needs older messages.
	fetchTime = 30 * time.Second
)

// An outlet serves the calls of one link, at the queue owner. Only the turns of the link's node use followers.
type outlet struct {
	network   *Network
	owner     *Owner
	peer      *mesh.Peer
	link      uint64
	out       *outbox
	followers map[uint64]*follower // by history; nil once the outlet has ended
}

// A follower copies one history to the link, for as long as the link has subscribers for it.
type follower struct {
	hold        *broker.Hold
	subscribers int
}

// newOutlet needs Network.mu.
func newOutlet(n *Network, peer *mesh.Peer, link uint64) *outlet {
	o := &outlet{network: n, owner: n.owner, peer: peer, link: link, followers: map[uint64]*follower{}}
	o.out = newOutbox(n.owner, link)
	go func() {
		o.out.run(gone(peer), func(batch []byte) { n.sendBatch(peer, batch) })
		n.sendEnd(peer, link)
		n.inTurn(peer, o.end)
	}()
	return o
}

// close does not wait.
func (o *outlet) close() { o.out.close() }

// end keeps the histories for the node's subscribers, which return here or elsewhere.
func (o *outlet) end() {
	o.network.forget(o)
	for _, f := range o.followers {
		f.hold.CountRemote(-f.subscribers)
		f.hold.Pin(rand.Uint64(), f.hold.Progress(), o.owner.absence(Expiry(o.owner.Resolver)))
		f.hold.Release()
	}
	o.followers = nil
}

func (o *outlet) serve(c *call) {
	switch {
	case c.Open != nil:
		opened, retained := o.open(c.Open)
		o.out.addReply(c.ID, reply{Opening: opened}, retained)
	case c.Fetch != nil:
		at, messages := o.fetch(c.Fetch)
		o.out.addReply(c.ID, reply{At: at}, messages)
	case c.Letter != nil:
		go func() { o.out.addReply(c.ID, o.takeLetter(c.Letter), nil) }()
	case c.Need != nil && o.followers[c.Need.History] != nil:
		o.followers[c.Need.History].hold.MoveTo(c.Need.progress())
	case c.Leave != nil && o.followers[c.Leave.History] != nil:
		o.leave(c.Leave)
	case c.Void != 0:
		o.owner.void(c.Void)
	case c.Applied != 0:
		o.out.acknowledge(c.Applied)
	}
}

// open returns nil after any failure, which the owner's own service then explains to the subscriber.
func (o *outlet) open(r *Request) (*opening, []*broker.Message) {
	if !o.ensureTopic(r) {
		return nil, nil
	}
	id, err := o.follow(r)
	if err != nil {
		return nil, nil
	}
	s, err := o.owner.Open(*r)
	if err != nil {
		o.unfollow(id)
		return nil, nil
	}
	if s.Resumed {
		s.End(o.owner.absence(fetchTime))
		return &s.opening, s.Retained
	}
	retained := s.Hold.Retained()
	s.Terms.Start = s.Hold.Position()
	s.End(broker.Absence{})
	if sizeOf(retained) > maxRetained {
		o.unfollow(id)
		return nil, nil
	}
	return &s.opening, retained
}

func sizeOf(messages []*broker.Message) (size int) {
	for _, m := range messages {
		size += nativewire.Size(m)
	}
	return size
}

// ensureTopic creates a missing topic as the subscriber would.
func (o *outlet) ensureTopic(r *Request) (exists bool) {
	topic := topicOf(r.Filter)
	if r.Pattern || o.owner.Broker.Has(topic) {
		return true
	}
	if !r.Creates {
		return false
	}
	_, err := o.owner.Resolver.Resolve(destinations.Request{
		Transport: destinations.Native, Name: topic.String(), Use: destinations.Consume,
	})
	return err == nil
}

// follow counts a subscriber, and starts to copy the history for the first.
func (o *outlet) follow(r *Request) (history uint64, err error) {
	hold, err := o.owner.Broker.Local().HoldHistory(r.Filter, r.Pattern, r.User)
	if err != nil {
		return 0, err
	}
	history, _ = hold.History()
	f := o.followers[history]
	if f != nil {
		hold.Release()
	} else {
		f = &follower{hold: hold}
		o.followers[history] = f
		hold.CopyTo(o.copier(history, filter{r.Filter, r.Pattern}))
	}
	f.subscribers++
	f.hold.CountRemote(1)
	return history, nil
}

func (o *outlet) copier(history uint64, of filter) func(uint64, *broker.Message) {
	return func(position uint64, m *broker.Message) {
		if m != nil {
			o.out.addMessage(history, m)
			return
		}
		joined := journal.Encoder{}.Uint(joinedRecord).Uint(history).Uint(position)
		o.out.addRecord(joined.Flags(of.pattern).Strings(of.name))
	}
}

func (o *outlet) unfollow(history uint64) {
	f := o.followers[history]
	f.subscribers--
	f.hold.CountRemote(-1)
	if f.subscribers == 0 {
		f.hold.Release()
		delete(o.followers, history)
	}
}

func (o *outlet) leave(l *leave) {
	o.followers[l.History].hold.Pin(l.Serial, l.progress(), o.owner.absence(l.Keep))
	o.unfollow(l.History)
}

func (o *outlet) fetch(f *fetch) (at []uint64, newestFirst []*broker.Message) {
	if o.followers[f.History] == nil {
		return nil, nil
	}
	return o.followers[f.History].hold.ReadBack(f.progress(), f.Through, fetchSize)
}

// takeLetter stores a dead letter.
func (o *outlet) takeLetter(letter []byte) reply {
	d := journal.NewDecoder(letter)
	m := readMessage(d, clockOffset{})
	err := d.Err()
	if err == nil {
		at := m.To
		at.Queue = ""
		err = o.owner.Broker.Create(broker.Address{Destination: at, Settings: o.owner.Resolver.Settings(at.Name)})
	}
	if err == nil {
		err = o.owner.Broker.Send(m.To, m)
	}
	return reply{Full: errors.Is(err, broker.ErrFull), Failed: err != nil}
}
