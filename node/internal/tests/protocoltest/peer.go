package protocoltest

import (
	"sync"
	"sync/atomic"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

// WithPeers configures two peer nodes. HangingPeer makes the first of them hang.
const WithPeers = "peers: {hangs.example: {}, well.example: {}}\n"

// A HangingPeer is a broker on which every call for hangs.example blocks until Answer. Each peer's queue is the local
// queue of the same name.
type HangingPeer struct {
	*broker.Memory
	Calls atomic.Int64 // that have reached the peer that hangs
	// HasRoom makes Commit return at once, as while the backlog for a peer has room. Sends then keep no order.
	HasRoom bool

	once     sync.Once
	answered chan struct{}
	err      error
}

// HangingPeer returns such a broker, in front of the node's own.
func (n *Node) HangingPeer() *HangingPeer {
	p := &HangingPeer{Memory: n.Broker, answered: make(chan struct{})}
	n.t.Cleanup(func() { p.Answer(broker.ErrAway) })
	return p
}

// Answer lets the waiting calls and all later ones succeed, or fail with err.
func (p *HangingPeer) Answer(err error) {
	p.once.Do(func() {
		p.err = err
		close(p.answered)
	})
}

func (p *HangingPeer) await(host string) error {
	if host != "hangs.example" {
		return nil
	}
	p.Calls.Add(1)
	<-p.answered
	return p.err
}

func (p *HangingPeer) local(d address.Destination) address.Destination {
	if d.Host != "" {
		d.Host = ""
		_ = p.Create(broker.Address{Destination: d}) // it may exist already
	}
	return d
}

// Commit implements broker.Broker.
func (p *HangingPeer) Commit(batch broker.Batch, done func(error)) {
	if p.HasRoom && len(batch.Sends) == 1 && batch.Sends[0].To.Host != "" {
		go p.commit(batch, done)
		return
	}
	p.commit(batch, done)
}

func (p *HangingPeer) commit(batch broker.Batch, done func(error)) {
	sends := batch.Sends
	batch.Sends = nil
	for _, m := range sends {
		if err := p.await(m.To.Host); err != nil {
			done(err)
			return
		}
		local := *m
		local.To = p.local(m.To)
		batch.Sends = append(batch.Sends, &local)
	}
	p.Memory.Commit(batch, done)
}

// Send implements broker.Broker.
func (p *HangingPeer) Send(to address.Destination, m *broker.Message) error {
	m.To = to
	return p.SendAll([]*broker.Message{m})
}

// Stage implements broker.Broker.
func (p *HangingPeer) Stage(m *broker.Message) error { return p.Send(m.To, m) }

// SendAll implements broker.Broker.
func (p *HangingPeer) SendAll(all []*broker.Message) error {
	return broker.CommitWait(p, broker.Batch{Sends: all})
}

// Queue implements broker.Broker.
func (p *HangingPeer) Queue(d address.Destination) (broker.Queue, error) {
	q, err := p.Memory.Queue(p.local(d))
	if err != nil || d.Host == "" {
		return q, err
	}
	return peerQueue{q, p, d.Host}, nil
}

type peerQueue struct {
	broker.Queue
	peer *HangingPeer
	host string
}

func (q peerQueue) Consume(r broker.Receiver, o broker.ConsumerOptions) (broker.Consumer, error) {
	if err := q.peer.await(q.host); err != nil {
		return nil, err
	}
	return q.Queue.Consume(r, o)
}
