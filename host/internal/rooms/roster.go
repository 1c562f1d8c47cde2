package rooms

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/internal/roomwire"
)

const maxDeparted = 4096

// A Member has the fields of host.Member.
type Member struct {
	ID       string
	Address  string
	Runtime  string
	User     string
	State    json.RawMessage
	ReadOnly bool
}

// A history records what this member has exchanged with another member. It is kept by member ID, so it survives a
// change of that member's number.
type history struct {
	recipient
	last    uint64           // the highest batch received from the member
	started bool             // the member was told, or can infer, which broadcast is its first
	opener  *roomwire.Opener // nil in a room without a secret
}

// A peer is another member.
type peer struct {
	Member
	*history
	number    uint64
	guest     bool // listed only within one feed, for a broadcast over the HTTP API
	confirmed bool // the node has listed the member since the latest welcome
}

// A Roster is the member list, and how far each member's messages have been received.
type Roster struct {
	Self      Member
	Problem   string // the latest problem that has not been reported to the application
	events    *Queue
	secret    *roomwire.Secret
	strangers map[uint64]bool // during the first join, the earlier members that do not share the secret

	number     uint64 // this member's number; 0 before the first welcome
	view       uint64 // the highest member number so far
	version    int    // incremented whenever a member is added or removed
	announcing bool   // changes are reported as events
	peers      map[uint64]*peer
	byID       map[string]*peer

	// departed holds former members that may return and resend; with a secret, all former members, because the node
	// could replay their batches.
	departed      []*history
	forgottenView uint64 // the highest view in the batches of the members evicted from departed
}

// Members returns all members, in the order they joined.
func (r *Roster) Members() []Member {
	numbers := append(make([]uint64, 0, len(r.peers)+1), r.number)
	numbers = slices.AppendSeq(numbers, maps.Keys(r.peers))
	slices.Sort(numbers)
	members := make([]Member, len(numbers))
	for i, number := range numbers {
		members[i] = r.Self
		if number != r.number {
			members[i] = r.peers[number].Member
		}
	}
	return members
}

// Find returns the number of another member by ID or address, or 0. Of several with one address, the latest counts.
func (r *Roster) Find(name string) (number uint64) {
	if p := r.byID[name]; p != nil {
		return p.number
	}
	for _, p := range r.peers {
		if p.Address == name {
			number = max(number, p.number)
		}
	}
	return number
}

// Lookup returns the ID of the other member with this number, or "".
func (r *Roster) Lookup(number uint64) string {
	if p := r.peers[number]; p != nil {
		return p.ID
	}
	return ""
}

// ReceivePacket handles a packet from a verified address. isMember reports whether the sender is a member that may
// send. If so, last is the highest batch received from that member.
func (r *Roster) ReceivePacket(from, path string, packet roomwire.Packet) (last uint64, isMember bool) {
	p := r.byID[from]
	if p == nil || p.ReadOnly || p.number != packet.Sender || packet.Target != r.number {
		return 0, false
	}
	if packet.After <= p.last {
		for _, b := range packet.Batches {
			r.receive(p, b, path)
		}
	}
	return p.last, true
}

// receive handles a batch. Every route delivers in order and without gaps, so the batch is either the next one or a
// duplicate.
func (r *Roster) receive(p *peer, b roomwire.Batch, path string) {
	if p == nil || b.Seq <= p.last || !b.IsFor(r.number) {
		return
	}
	missed := len(b.Body) == 0
	ok := true
	if p.opener != nil {
		b.Body, missed, ok = p.opener.Batch(&b, r.Self.ID)
	}
	if ok {
		p.last = b.Seq
	} else {
		r.Problem = "dropped a message in the name of " + p.Address + " that was not encrypted with the secret"
	}
	if missed || !ok {
		r.events.push(Event{Kind: Gap, Member: p.Member})
	}
	if len(b.Body) > 0 {
		r.events.push(Event{Kind: Message, Member: p.Member, Slot: b.Slot(), Body: b.Body, Path: path})
	}
}

// welcome begins a new member list.
func (r *Roster) welcome(e *roomwire.Event) {
	for _, p := range r.peers {
		p.confirmed = false
	}
	if e.Number != r.number {
		r.announce(Event{Kind: Gap})
	}
	r.number = e.Number
	r.view = max(r.view, e.Number)
	r.Self.User = e.User
}

func (r *Roster) update(e *roomwire.Event) {
	e.ID = e.MemberID()
	h := r.historyOf(e)
	if !r.openState(e, h.opener) {
		r.exclude(e)
		return
	}
	if r.byID[e.ID] != r.peers[e.Number] {
		r.remove(r.byID[e.ID], roomwire.ReasonLost)
		r.remove(r.peers[e.Number], roomwire.ReasonLost)
	}
	if p := r.peers[e.Number]; p != nil {
		p.confirmed = true
		if !bytes.Equal(p.State, e.State) || p.ReadOnly != e.ReadOnly {
			p.State, p.ReadOnly = e.State, e.ReadOnly
			r.announce(Event{Kind: Changed, Member: p.Member})
		}
		return
	}
	member := Member{e.ID, e.Address, runtimeOf(e.ID), e.User, e.State, e.ReadOnly}
	guest := e.Guest && r.secret == nil // guests are not remembered, and have no secret
	p := &peer{Member: member, history: h, number: e.Number, guest: guest, confirmed: true}
	r.departed = slices.DeleteFunc(r.departed, func(other *history) bool { return other == h })
	r.version++
	r.peers[e.Number], r.byID[e.ID], r.view = p, p, max(r.view, e.Number)
	if !p.guest {
		r.announce(Event{Kind: Joined, Member: p.Member})
	}
}

func (r *Roster) historyOf(e *roomwire.Event) *history {
	if p := r.byID[e.ID]; p != nil {
		return p.history
	}
	if i := slices.IndexFunc(r.departed, func(h *history) bool { return h.id == e.ID }); i >= 0 {
		return r.departed[i]
	}
	h := &history{recipient: recipient{id: e.ID}}
	if r.secret != nil {
		h.opener = r.secret.Opener(e.ID)
		h.opener.JoinedLater = e.Number > r.number
		h.opener.ForgottenView = r.forgottenView
	}
	return h
}

// openState decrypts the state in an event in place. It reports whether the event's member and this member have the
// same secret, or both have none.
func (r *Roster) openState(e *roomwire.Event, opener *roomwire.Opener) bool {
	if opener == nil {
		return !roomwire.IsSealed(e.State)
	}
	var stale, ok bool
	if e.State, stale, ok = opener.State(e.Address, e.State); stale && r.byID[e.ID] != nil {
		e.State = r.byID[e.ID].State
		stale = false
	}
	return ok && !stale && e.ID != r.Self.ID
}

// exclude keeps a member out of the list, so that nothing is sent to it or accepted from it.
func (r *Roster) exclude(e *roomwire.Event) {
	r.remove(r.byID[e.ID], roomwire.ReasonLost)
	r.Problem = "ignoring the member " + e.ID + ", because the secrets differ"
	if !r.announcing && e.Number < r.number {
		r.strangers[e.Number] = true
	}
}

func (r *Roster) remove(p *peer, reason string) {
	if p == nil {
		return
	}
	delete(r.peers, p.number)
	delete(r.byID, p.ID)
	r.version++
	if p.guest {
		return
	}
	if r.announcing || p.last > 0 { // a member that leaves during the join is in no list, but its messages are queued
		r.events.push(Event{Kind: Left, Member: p.Member, Reason: reason})
	}
	if reason != roomwire.ReasonLeft && p.last > 0 || r.secret != nil {
		r.remember(p.history)
	}
}

func (r *Roster) remember(h *history) {
	r.departed = append(r.departed, h)
	if len(r.departed) <= maxDeparted {
		return
	}
	if oldest := r.departed[0].opener; oldest != nil {
		r.forgottenView = max(r.forgottenView, oldest.View)
	}
	r.departed = r.departed[1:]
}

func (r *Roster) removeUnconfirmed() {
	for _, p := range r.peers {
		if !p.confirmed {
			r.remove(p, roomwire.ReasonLost)
		}
	}
}

func (r *Roster) announce(e Event) {
	if r.announcing {
		r.events.push(e)
	}
}

// runtimeOf returns the runtime://domain/key prefix of a member's ID.
func runtimeOf(id string) string {
	rest := id
	for range 4 {
		_, after, found := strings.Cut(rest, "/")
		if !found {
			return id
		}
		rest = after
	}
	return id[:len(id)-len(rest)-1]
}
