package native

import (
	"cmp"
	"encoding/json"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/positions"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/feed"
	"github.com/hyroute/hyroute/node/internal/topics"
)

// A reading is the part of a consumer whose deliveries have positions (docs/internals/positions.md). It tells the
// client its place wherever the positions alone do not. Except for its atomic fields, only the client's task queue uses
// it.
type reading struct {
	cons         *consumer
	subscription *topics.Subscription
	filter       string
	cursor       *broker.Cursor
	moves        uint64          // see positions.Request
	ranges       bool            // likewise
	first        positions.Place // for the answers

	standing string      // what the latest ticket was issued for
	expires  time.Time   // likewise
	renewal  *time.Timer // fires at expires
	void     bool        // its permission was narrowed, so it gets no more tickets
	absence  broker.Absence

	revision  atomic.Uint64 // of the losses that the client knows of when it has had the latest place
	hasTicket atomic.Bool   // the client has one, or gets it with the answer
	ticketDue atomic.Bool   // it follows the retained messages
	unread    atomic.Int32  // places in the feed
	scheduled atomic.Bool   // update is in the task queue
}

// start follows the consumer's creation, and precedes its first credit. known is the client's revision, or 0.
func (r *reading) start(known uint64) {
	var inherited uint64
	if r.subscription.Resumed {
		inherited = known
	}
	revision := cmp.Or(inherited, r.cons.source.ReachedRevision())
	r.revision.Store(revision)
	r.cursor.Start(r.subscription.Retained, inherited)
	r.subscription.Retained = nil
	r.checkScope()

	_, retained := r.cursor.Settled()
	r.first = r.place(r.subscription.Terms.Start, retained)
	r.hasTicket.Store(r.first.Ticket != nil)
	if known == 0 || known == revision {
		revision = 0
	}
	r.send(r.first, revision) // the answer has the revision too, but the client may get only the place
}

// place has a ticket that brings the retained messages again while they are on their way. The queue owner gives none
// then, and parks the subscription instead, which repeats nothing.
func (r *reading) place(after uint64, retained bool) positions.Place {
	p := positions.Place{History: r.subscription.History, After: after}
	r.ticketDue.Store(retained && !r.void)
	if retained && !r.cons.service.isMirror() || r.void {
		return p
	}
	login := r.cons.client.login.Load()
	r.standing = login.Standing()
	r.expires = login.Expires()
	p.Ticket = r.subscription.Ticket(r.standing, r.expires, retained)
	r.stopRenewal()
	if !r.expires.IsZero() {
		r.renewal = time.AfterFunc(time.Until(r.expires), r.scheduleUpdate)
	}
	return p
}

func (r *reading) stopRenewal() {
	if r.renewal != nil {
		r.renewal.Stop()
	}
}

func (r *reading) send(p positions.Place, revision uint64) {
	head, _ := json.Marshal(struct { // it has only integers and bytes
		Place    positions.Place `json:"place"`
		Revision uint64          `json:"revision,omitempty"`
	}{p, revision})
	r.unread.Add(1)
	r.cons.feed.addPlace(&p, feed.NewItem(head, nil))
}

// scheduleUpdate does not block, and takes no lock of the broker.
func (r *reading) scheduleUpdate() {
	waits := r.scheduled.Swap(true)
	if waits {
		return
	}
	cons := r.cons
	cons.service.schedule(cons.client.runtime, func() {
		r.scheduled.Store(false)
		if cons.client.consumers[cons.to] == cons {
			cons.feed.grant() // catching up may have waited for memory
			r.update(false)
		}
	})
}

// update sends a place if the client's is out of date, or in any case with force.
func (r *reading) update(force bool) {
	cons := r.cons
	var ahead positions.Ranges
	if r.ranges && r.unread.Load() == 0 {
		ahead = r.cursor.SettledAhead()
	}
	through, retained := r.cursor.Settled() // afterwards, so that it has the ranges whose gap closes meanwhile
	if r.subscription.Lost() {              // that has settled messages which the client lacks
		return
	}
	known := r.subscription.Hold.Position()
	revision := cons.source.ReachedRevision()
	if cons.source.HasLossAhead() { // a client that went on from behind the loss would never hear of it
		through, ahead = known, nil
	}
	moved := through > known && r.unread.Load() == 0 || len(ahead) > 0
	lost := revision != r.revision.Load()
	if !force && !moved && !lost && (retained || !r.needsTicket()) {
		return
	}
	r.revision.Store(revision)
	if !lost {
		revision = 0
	}
	place := r.place(through, retained)
	place.Handled = ahead
	r.send(place, revision)
}

func (r *reading) needsTicket() bool {
	login := r.cons.client.login.Load()
	outlives := !r.expires.IsZero() && time.Until(r.expires) <= 0 && !login.Expires().Equal(r.expires)
	return !r.void && (r.ticketDue.Load() || outlives || login.Standing() != r.standing)
}

// noteProgress follows each grant. reached has the places that the client has passed since. r may be nil.
func (r *reading) noteProgress(reached []*positions.Place, settled bool) {
	if r == nil {
		return
	}
	for _, p := range reached {
		r.cursor.Told(p.After, p.Handled)
		r.unread.Add(-1)
		r.hasTicket.Store(p.Ticket != nil)
	}
	r.cursor.CatchUp()
	told := r.cons.losses.told.Load()
	if settled && (r.ticketDue.Load() || told != 0 && told != r.revision.Load()) {
		r.scheduleUpdate()
	}
}

// follow is called whenever the client's login or permissions may have changed. r may be nil.
func (r *reading) follow() {
	if r == nil {
		return
	}
	r.cursor.FollowScope()
	voided := r.checkScope()
	if voided || r.needsTicket() {
		r.update(voided)
	}
}

// checkScope voids the tickets once the subscriber may not read the whole filter, and reports whether it has done so.
func (r *reading) checkScope() (voided bool) {
	scope := r.cons.guard.Scope()
	if r.void || scope != nil && !scope.Narrowed {
		return false
	}
	r.withdraw()
	return true
}

// withdraw voids the tickets. r may be nil.
func (r *reading) withdraw() {
	if r != nil && !r.void {
		r.void = true
		r.subscription.Void()
	}
}

// canResume reports whether the client can continue without the consumer. r may be nil.
func (r *reading) canResume() bool { return r != nil && !r.void && r.hasTicket.Load() }

// leave makes end keep the history for a client that may return. r may be nil.
func (r *reading) leave(since time.Time) {
	if r != nil && !r.void {
		s := r.cons.service
		r.absence = broker.Absence{Since: since, For: topics.Expiry(s.Resolver), Late: s.Runtime.GraceExtension}
		r.cursor.Leave()
	}
}

// end follows the end of the subscription. r may be nil.
func (r *reading) end() {
	if r != nil {
		r.stopRenewal()
		r.subscription.End(r.absence)
	}
}
