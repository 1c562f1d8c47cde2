package rooms

import (
	"cmp"
	"slices"
)

// A peerTable holds the other members. The zero value is empty.
type peerTable struct {
	all  []*peer // sorted by number
	byID map[string]*peer
}

// search returns the index at which the peer with this number is, or belongs.
func (t *peerTable) search(number uint64) (index int, found bool) {
	if n := len(t.all); n == 0 || t.all[n-1].number < number { // the node lists members in ascending order
		return n, false
	}
	return slices.BinarySearchFunc(t.all, number, func(p *peer, n uint64) int { return cmp.Compare(p.number, n) })
}

// get returns the peer with this number, or nil.
func (t *peerTable) get(number uint64) *peer {
	index, found := t.search(number)
	if !found {
		return nil
	}
	return t.all[index]
}

// add adds a peer whose number and ID are both new.
func (t *peerTable) add(p *peer) {
	if t.byID == nil {
		t.byID = map[string]*peer{}
	}
	t.byID[p.id] = p
	index, _ := t.search(p.number)
	t.all = slices.Insert(t.all, index, p)
}

// remove removes a peer that is in the table.
func (t *peerTable) remove(p *peer) {
	delete(t.byID, p.id)
	index, _ := t.search(p.number)
	t.all = slices.Delete(t.all, index, index+1)
}
