package topics

import (
	"errors"
	"time"

	"github.com/hyroute/hyroute/internal/positions"
	"github.com/hyroute/hyroute/node/broker"
)

// ErrElsewhere means that only the queue owner's own service can serve a subscription.
var ErrElsewhere = errors.New("ask the queue owner for this subscription")

// A Source is an Owner or a Mirror.
type Source interface {
	// Open may block for as long as no node owns the queues.
	Open(r Request) (*Subscription, error)
}

// A Request asks for a place in a history. The subscriber must be permitted to read the filter now.
type Request struct {
	Filter   string           `json:"filter"`
	Pattern  bool             `json:"pattern,omitempty"`
	Creates  bool             `json:"creates,omitempty"` // the subscriber may create the topic
	Consumer string           `json:"consumer"`          // its address, which names the client and its run
	User     string           `json:"user,omitempty"`
	Standing string           `json:"standing,omitempty"` // see auth.Login.Standing
	Place    *positions.Place `json:"place,omitempty"`    // where it wants to continue
}

// A Subscription is one subscriber's use of a history.
type Subscription struct {
	Hold     *broker.Hold      // at the position after which its messages begin
	Retained []*broker.Message // those of the queue owner, if Hold is in a mirror or they are still owed
	opening

	consumer string
	end      func(broker.Absence)
	void     func()
	lost     <-chan struct{} // nil at the queue owner
}

// An opening is the queue owner's answer to a Request.
type opening struct {
	Resumed bool   `json:"resumed,omitempty"` // it continues at the requested place
	History uint64 `json:"history"`
	Secret  []byte `json:"secret"`
	Terms   terms  `json:"terms"`
}

// start returns the messages that the subscription does not need when it begins.
func (o *opening) start(r *Request) broker.Progress {
	p := broker.Progress{After: o.Terms.Start}
	if o.Resumed {
		p.Handled = r.Place.Handled
	}
	return p
}

// Ticket returns what the subscriber needs in order to continue. expires is that of its token, or zero. With owed,
// it gets the retained messages again.
func (s *Subscription) Ticket(standing string, expires time.Time, owed bool) []byte {
	t := s.Terms
	t.Owed = owed
	if !expires.IsZero() {
		t.Expires = expires.UnixMilli()
	}
	return t.sign(s.Secret, s.consumer, standing)
}

// Void makes all tickets of the subscription useless, because its subscriber has lost a permission.
func (s *Subscription) Void() { s.void() }

// Lost reports whether the history gets no more messages, because its link to the queue owner has ended.
func (s *Subscription) Lost() bool {
	select {
	case <-s.lost:
		return true
	default:
		return false
	}
}

// End releases the hold. The queue owner keeps what it needs for the length of the absence.
func (s *Subscription) End(absence broker.Absence) { s.end(absence) }
