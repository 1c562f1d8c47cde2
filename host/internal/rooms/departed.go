package rooms

import "container/list"

const maxDeparted = 4096

// departedPeers holds the latest maxDeparted former members. The zero value is empty.
type departedPeers struct {
	order list.List // of *peer, oldest first
	byID  map[string]*list.Element
}

// get returns the former member with this ID, or nil.
func (d *departedPeers) get(id string) *peer {
	if e := d.byID[id]; e != nil {
		return e.Value.(*peer)
	}
	return nil
}

// add adds a peer whose ID is not in the table. It returns the peer that had to make room, or nil.
func (d *departedPeers) add(p *peer) (evicted *peer) {
	if d.byID == nil {
		d.byID = map[string]*list.Element{}
	}
	d.byID[p.id] = d.order.PushBack(p)
	if d.order.Len() <= maxDeparted {
		return nil
	}
	evicted = d.order.Front().Value.(*peer)
	d.remove(evicted.id)
	return evicted
}

func (d *departedPeers) remove(id string) {
	if e := d.byID[id]; e != nil {
		d.order.Remove(e)
		delete(d.byID, id)
	}
}
