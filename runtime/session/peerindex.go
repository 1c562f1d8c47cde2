package session

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/internal/order"
)

// peerIndex finds a table's peers.
type peerIndex struct {
	*env
	byURL  map[address.Address]*peer
	latest *peer // cached result of find
}

// find returns a peer or nil. It runs several times for each message, so it caches its result.
func (x *peerIndex) find(url address.Address) *peer {
	if x.latest == nil || x.latest.url != url {
		x.latest = x.byURL[url]
	}
	return x.latest
}

// findOrAdd returns the peer with that URL. A peer that it creates has no paths yet.
func (x *peerIndex) findOrAdd(url address.Address) *peer {
	p := x.find(url)
	if p == nil {
		p = &peer{id: x.id(), url: url}
		x.put(p)
	}
	x.mark(p)
	return p
}

func (x *peerIndex) put(p *peer) { x.byURL[p.url] = p }

// has reports whether p is still in the index.
func (x *peerIndex) has(p *peer) bool { return x.byURL[p.url] == p }

// forgetIfUnused drops a peer that has neither a session nor a data channel.
func (x *peerIndex) forgetIfUnused(p *peer) {
	if len(p.sessions) > 0 || len(p.channels) > 0 {
		return
	}
	for _, r := range p.relays {
		r.socket.waiting.leave(&r.turn)
		r.socket.freeHandle(x.env, p.url)
	}
	delete(x.byURL, p.url)
	x.latest = nil
}

// inOrder returns all peers in the order of their creation, and marks them.
func (x *peerIndex) inOrder() []*peer { return x.markAll(x.sorted()) }

// sorted is inOrder for a caller that changes no peer, or marks those that it changes.
func (x *peerIndex) sorted() []*peer {
	all := make([]*peer, 0, len(x.byURL))
	for _, p := range x.byURL {
		all = append(all, p)
	}
	sortByID(all)
	return all
}

// behind returns the peers that have a path through the stub's relay, in the order of their creation, and marks them.
func (x *peerIndex) behind(stub uint64) []*peer {
	var all []*peer
	for _, p := range x.byURL {
		if p.findRelay(stub) != nil {
			all = append(all, p)
		}
	}
	sortByID(all)
	return x.markAll(all)
}

func sortByID(p []*peer) {
	order.Sort(len(p), func(i, j int) bool { return p[i].id < p[j].id }, func(i, j int) { p[i], p[j] = p[j], p[i] })
}

func (x *peerIndex) markAll(peers []*peer) []*peer {
	for _, p := range peers {
		x.mark(p)
	}
	return peers
}

// key returns the key of the peer's part in a record, or 0 if the peer was dropped.
func (x *peerIndex) key(p *peer) uint64 {
	if !x.has(p) {
		return 0
	}
	return p.id
}
