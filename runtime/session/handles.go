package session

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

func (r *relay) forgetHandles() {
	r.lastDefined = 0
	r.granted = 0
	r.out = map[address.Address]uint64{}
	r.named = nil
	r.in = nil
	r.namedChanges, r.inChanges = snapshot.List{}, snapshot.List{}
	r.free = fifo[uint64]{}
}

func (r *relay) maxHandle() uint64 {
	if r.inProcess {
		return frame.MaxServerHandle
	}
	return max(frame.MaxHandle, r.granted)
}

// grantHandles raises the highest outgoing handle. With a handle for each peer, the node reports every departure.
func (t *Table) grantHandles(stub, highest uint64) {
	if r := t.relays.find(stub); r != nil {
		r.granted = max(r.granted, min(highest, frame.MaxGrantedHandle))
	}
}

// freeHandle undefines a server's handle for a peer that it has forgotten, so that the host and the node forget that
// peer too. The other peers keep theirs, because the node reports a departure only for a handle.
func (r *relay) freeHandle(v *env, url address.Address) {
	if h, ok := r.out[url]; ok && r.inProcess {
		delete(r.out, url)
		setHandle(&r.named, &r.namedChanges, h, address.Address{})
		r.free.add(h)
		v.act(&Name{Stub: r.stub, Handle: h})
	}
}

// minReusedHandles is the number of handles below which none is reused.
const minReusedHandles = 64

// nextHandle takes a free or stale handle, or else a new one, or else the oldest. The node holds memory for each
// handle. Stale ones are sought only when the number of handles is a power of two, so that a futile search is rare.
func (r *relay) nextHandle(v *env) uint64 {
	if r.free.len() > 0 {
		h := r.free.list()[0]
		r.free.drop(1)
		return h
	}
	defined := uint64(max(len(r.named)-1, 0))
	if !r.inProcess && defined >= minReusedHandles && defined&(defined-1) == 0 {
		for range defined {
			r.lastDefined = r.lastDefined%defined + 1
			if v.leftLongAgo(r.named[r.lastDefined]) {
				return r.lastDefined
			}
		}
	}
	if defined < r.maxHandle() {
		r.lastDefined = defined
	}
	r.lastDefined = r.lastDefined%r.maxHandle() + 1
	return r.lastDefined
}

// leftLongAgo reports whether the node's notices about a peer are no longer needed.
func (x *peerIndex) leftLongAgo(url address.Address) bool {
	p := x.byURL[url]
	return p == nil || p.gone && x.now >= p.absentSince+recentWindow && len(p.channels) == 0 && !p.awaited()
}

// handle returns the outgoing handle for url, and emits Name if it has to define one.
func (r *relay) handle(v *env, url address.Address) uint64 {
	if r.cached < uint64(len(r.named)) && r.named[r.cached] == url {
		return r.cached
	}
	if h, ok := r.out[url]; ok {
		r.cached = h
		return h
	}
	h := r.nextHandle(v)
	if h < uint64(len(r.named)) {
		delete(r.out, r.named[h])
	}
	r.out[url] = h
	setHandle(&r.named, &r.namedChanges, h, url)
	v.act(&Name{Stub: r.stub, Handle: h, Peer: url})
	return h
}

// HandleNamed reports that the node has defined an incoming handle as url. If url is not a runtime's address, the
// handle becomes undefined.
func (t *Table) HandleNamed(stub, handle uint64, url address.Address) {
	if handle == 0 || handle > max(t.relays.findOrAdd(stub).maxHandle(), frame.MaxGrantedHandle) {
		t.dropped++
		return
	}
	if !url.IsRuntime() {
		t.dropped++
		url = address.Address{}
	}
	r := t.relays.findOrAdd(stub)
	setHandle(&r.in, &r.inChanges, handle, url)
}

// setHandle stores url at index handle, and grows the table if necessary.
func setHandle(table *[]address.Address, changes *snapshot.List, handle uint64, url address.Address) {
	for h := min(handle, uint64(len(*table))); h <= handle; h++ {
		if h == uint64(len(*table)) {
			*table = append(*table, address.Address{})
		}
		changes.Mark(h+1, nil)
	}
	(*table)[handle] = url
}

// snapshotHandles writes or reads a table of handles. The key of a handle's part is the handle plus 1.
func snapshotHandles(c *snapshot.Codec, table *[]address.Address, changes *snapshot.List) {
	n, marked := c.BeginList(changes, len(*table))
	if c.Reading() {
		*table = make([]address.Address, n)
	}
	for h := range n {
		c.Part(uint64(h) + 1)
		c.Address(&(*table)[h])
	}
	for _, m := range marked {
		c.Part(m.Key)
		c.Address(&(*table)[m.Key-1])
	}
	c.Cut()
}
