package federation

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

// A Broker wraps a broker.Memory. It passes operations on a destination that has a host to the peer node of that name.
type Broker struct {
	*broker.Memory
	peers sync.Map // *peer by host
}

// Connect makes the peers reachable through r, the node's own runtime, and resumes forwarding stored messages. Messages
// for a host that is no longer a peer stay stored.
func (b *Broker) Connect(r *host.Runtime, peers map[string]destinations.Peer) {
	runID := rand.Text()
	j := b.Journal()
	recovered := recoverForwards(j, b.Admission().Clock)
	for name, config := range peers {
		p := &peer{runtime: r, domain: config.Domain, runID: runID, budget: b.Budget}
		p.forwarder = newForwarder(p)
		if j != nil {
			p.outbox = &outbox{peer: p, journal: j, admission: b.Admission(), drops: b.Drops}
			p.outbox.resend(recovered[name])
		}
		b.peers.Store(name, p)
	}
}

// Leave closes this node's consumers on its peers, so that other consumers get their messages immediately. It waits at
// most a second for the peers to answer.
func (b *Broker) Leave() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	var group sync.WaitGroup
	for _, p := range b.peers.Range {
		group.Go(func() { p.(*peer).leave(ctx) })
	}
	group.Wait()
}

func (b *Broker) peer(name string) (*peer, error) {
	if p, ok := b.peers.Load(name); ok {
		return p.(*peer), nil
	}
	return nil, fmt.Errorf("%w: no route to %s", broker.ErrAway, name)
}

// Queue implements broker.Broker. If d has a host, d may also be a topic; each consumer then has its own subscription.
func (b *Broker) Queue(d address.Destination) (broker.Queue, error) {
	if d.Host == "" {
		return b.Memory.Queue(d)
	}
	p, err := b.peer(d.Host)
	if err != nil {
		return nil, err
	}
	return &queue{p, d}, nil
}

// Send implements broker.Broker.
func (b *Broker) Send(to address.Destination, m *broker.Message) error {
	if to.Host == "" {
		return b.Memory.Send(to, m)
	}
	result := make(chan error, 1)
	b.forward(to, m, nil, func(err error) { result <- err })
	return <-result
}

func (b *Broker) forward(to address.Destination, m *broker.Message, record func(), done func(error)) {
	p, err := b.peer(to.Host)
	if fw := newForward(rand.Text(), to, m); err == nil && p.outbox != nil {
		err = p.outbox.add(fw, record, done)
	} else if err == nil {
		err = p.forwarder.add(fw, done)
	}
	if err != nil {
		done(err)
	}
}

// Stage implements broker.Broker.
func (b *Broker) Stage(m *broker.Message) error {
	if m.To.Host == "" {
		return b.Memory.Stage(m)
	}
	return b.Send(m.To, m)
}

// SendAll implements broker.Broker.
func (b *Broker) SendAll(messages []*broker.Message) error {
	if len(messages) == 1 {
		return b.Send(messages[0].To, messages[0])
	}
	return broker.CommitWait(b, broker.Batch{Sends: messages})
}

// Commit implements broker.Broker. A single send to a peer is pipelined: it completes later, in order with the other
// sends to that peer, and Commit blocks only while the backlog for that peer is full, or while messages from before a
// restart still wait for the destination. For any larger batch, Commit waits until the peers have answered its sends.
func (b *Broker) Commit(batch broker.Batch, done func(error)) {
	switch {
	case len(batch.Sends) != 1 || len(batch.Settlements) > 0:
		done(b.transact(split(batch)))
	case batch.Sends[0].To.Host == "":
		b.Memory.Commit(batch, done)
	default:
		b.forward(batch.Sends[0].To, batch.Sends[0], batch.Record, done)
	}
}

func split(batch broker.Batch) (local, remote broker.Batch) {
	local.Staged = batch.Staged
	local.Record = batch.Record
	for _, m := range batch.Sends {
		if m.To.Host == "" {
			local.Sends = append(local.Sends, m)
		} else {
			remote.Sends = append(remote.Sends, m)
		}
	}
	for _, s := range batch.Settlements {
		switch s.Delivery.Giver.(type) {
		case *browser:
		case *consumer:
			remote.Settlements = append(remote.Settlements, s)
		default:
			local.Settlements = append(local.Settlements, s)
		}
	}
	return local, remote
}

// transact commits a batch that may involve peers. It cannot be atomic across nodes. It forwards the remote sends
// first, then commits locally, and settles remote deliveries last, so that a failure can duplicate a message but not
// lose one.
func (b *Broker) transact(local, remote broker.Batch) error {
	settlements := map[*consumer][]broker.Settlement{}
	for _, s := range remote.Settlements {
		c := s.Delivery.Giver.(*consumer)
		if !c.holds(s.Delivery) {
			return broker.ErrSettled
		}
		settlements[c] = append(settlements[c], s)
	}
	forwarded, err := b.forwardAll(remote.Sends)
	if err == nil {
		err = broker.CommitWait(b.Memory, local)
	}
	if err != nil && forwarded > 0 { // must not wrap ErrFull, or the caller would retry and forward everything again
		return fmt.Errorf("%w: only sends to peer nodes were committed (%d): %v", broker.ErrDoubt, forwarded, err)
	}
	if err != nil {
		return err
	}
	for c, all := range settlements {
		c.settle(all...)
	}
	return nil
}

func (b *Broker) forwardAll(messages []*broker.Message) (forwarded int, first error) {
	results := make(chan error, len(messages))
	for _, m := range messages {
		b.forward(m.To, m, nil, func(err error) { results <- err })
	}
	for range messages {
		err := <-results
		first = cmp.Or(first, err)
		if err == nil {
			forwarded++
		}
	}
	return forwarded, first
}
