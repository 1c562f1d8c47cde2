package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// unsubscriptions holds the unsubscribe requests that one node has not answered. A node keeps its subscriptions when a
// connection is resumed, so a request that an outage delayed or lost must be sent then.
type unsubscriptions map[address.Address]*unsubscription

// unsubscription is a request to end the subscription to one address.
type unsubscription struct {
	unmarked
	id      uint64
	node    *nodeConn
	address address.Address
	job     uint64 // of the latest request; 0 if none is open
}

func (u *unsubscription) number() uint64             { return u.id }
func (u *unsubscription) sentTo() *nodeConn          { return u.node }
func (u *unsubscription) answered(*RegistryAnswered) { delete(u.node.unsubscribing, u.address) }

func (u *unsubscription) send() {
	if n := u.node; n.live {
		u.job = n.table.jobs.start(u)
		n.table.emit(&Unsubscribe{Job: u.job, Stub: n.stub, Addresses: []address.Address{u.address}})
	}
}

// add sends a request, and keeps it until it is answered. At the limit, the request is sent once and not kept.
func (all unsubscriptions) add(n *nodeConn, a address.Address) {
	all.withdraw(a)
	u := &unsubscription{id: n.table.ids.nextObject(), node: n, address: a}
	all[a] = u
	u.send()
	if len(all) > n.table.numbers.Endpoints {
		all.withdraw(a)
	}
}

// withdraw forgets the request for an address, if there is one.
func (all unsubscriptions) withdraw(a address.Address) {
	if u := all[a]; u != nil {
		u.node.table.jobs.cancel(u.job)
		delete(all, a)
	}
}

// connected repeats the requests on a resumed connection. Any other connection starts without subscriptions.
func (all unsubscriptions) connected(resumed bool) {
	if !resumed {
		clear(all)
	}
	for _, u := range inOrder(all) {
		u.send()
	}
}

func (all unsubscriptions) socketLost() {
	for _, u := range all {
		u.job = 0
	}
}

func (all unsubscriptions) snapshot(c *snapshot.Codec, n *nodeConn) {
	snapshotEach(c, inOrder(all), func(u *unsubscription) {
		snapshotNumbers(c, &u.id, &u.job)
		c.Address(&u.address)
		if c.Reading() {
			u.node = n
			all[u.address] = u
			n.table.jobs.expect(u.job, u)
		}
	})
}
