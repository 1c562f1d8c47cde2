package rooms

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/runtime/message"
)

// This file serves API clients: callers of the HTTP API, which use a room without joining it. The room protocol lists
// an API client for the length of one broadcast, with the flag "guest".

// apiPath is appended to the node's runtime URL to form the ID and address of every API client. Nothing listens there.
const apiPath = "/api"

const (
	returnPoll = 50 * time.Millisecond
	apiTimeout = 10 * time.Second // for all calls except a broadcast
)

// ErrUnconfirmed means that an API client's broadcast may or may not have reached members.
var ErrUnconfirmed = errors.New("no member has confirmed the message")

var (
	errReturning = &refusal{503, "unavailable", "the node has just started, and members may still be returning"}
	errSecret    = &refusal{409, roomwire.ReasonWrongSecret, "the room has a secret, so only members can send in it"}
)

func hasSecret(m *member) bool { return m.check != "" }

// Refusal returns the status and reason for an error of an API client's call.
func Refusal(err error) (uint64, roomwire.Answer) { return refusalOf(err) }

// A ListedMember is what an API client sees of a member.
type ListedMember struct {
	ID       string          `json:"id"`
	Address  string          `json:"address"`
	User     string          `json:"user,omitempty"`
	Info     json.RawMessage `json:"info,omitempty"`
	State    json.RawMessage `json:"state"`
	ReadOnly bool            `json:"readOnly"`
}

// Members lists a room for an API client that could join it. complete is false while former members may still return.
func (s *Service) Members(login *auth.Login, name string) (members []ListedMember, complete bool, err error) {
	if err := admitAPICall(login, name, 0, s.gate.mayRead); err != nil {
		return nil, false, err
	}
	r, err := s.callSoon(s.ctx, &call{Do: doMembers, Room: name})
	return r.Members, !r.Incomplete, err
}

// Remove ends the memberships with this ID or address, and returns their number. If none matches, member is recorded as
// a removed ID, so that a disconnected member cannot rejoin automatically.
func (s *Service) Remove(login *auth.Login, name, member string) (removed int, err error) {
	if err := admitAPICall(login, name, len(member), s.gate.mayRemove); err != nil {
		return 0, err
	}
	r, err := s.callSoon(s.ctx, &call{Do: doRemove, Room: name, Member: member})
	return r.Count, err
}

// HasSecret reports whether any member of a room uses a secret. It checks no permission.
func (s *Service) HasSecret(ctx context.Context, name string) (bool, error) {
	r, err := s.callSoon(ctx, &call{Do: doHasSecret, Room: name})
	return r.HasSecret, err
}

func (s *Service) mayBroadcast(login *auth.Login, name string) error {
	writes, err := s.gate.access(login, name)
	if err == nil && !writes {
		return s.gate.readOnly(login, name)
	}
	return err
}

// Broadcast sends an API client's message to all members, and waits until one of them has acknowledged it. It returns
// the number of members, which is 0 for an empty room. After ErrUnconfirmed, the message may have been delivered.
func (s *Service) Broadcast(
	ctx context.Context, login *auth.Login, name string, form message.Form, value []byte,
) (recipients int, err error) {
	if err := admitAPICall(login, name, len(value), s.mayBroadcast); err != nil {
		return 0, err
	}
	r, err := s.call(ctx, &call{
		Do: doBroadcast, Room: name, Member: s.feeder.runtime.URL() + apiPath, User: login.User().ID(),
		Info: login.User().Details(), Body: roomwire.AppendMessage(nil, form, value),
	})
	if err != nil {
		return 0, err
	}
	return r.Count, nil
}

func (s *Service) callSoon(ctx context.Context, q *call) (result, error) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	return s.call(ctx, q)
}

// call routes an API client's call to the service that has the room, and executes it there. It retries while the room
// is moving or its members are returning.
func (s *Service) call(ctx context.Context, q *call) (r result, err error) {
	for {
		if c := s.coordinator; c == nil {
			r, err = s.execute(ctx, q)
		} else {
			r, err = c.executeAt(ctx, c.table()[partitionOf(q.Room)], q)
		}
		if q.Do == doBroadcast && errors.Is(err, errNoReply) {
			return r, ErrUnconfirmed
		}
		if failure := failureOf(err); failure == nil || failure.Reason != errMoving.reason || !s.pause(ctx) {
			return r, err
		}
	}
}

// pause waits before a retry. It returns false if ctx ends or the service stops first.
func (s *Service) pause(ctx context.Context) bool {
	select {
	case <-time.After(returnPoll):
		return true
	case <-ctx.Done():
	case <-s.ctx.Done():
	}
	return false
}

func (s *Service) execute(ctx context.Context, q *call) (r result, err error) {
	switch q.Do {
	case doList:
		return s.listOwn(q.Room)
	case doJoin:
		return r, s.joinForwarded(q)
	}
	reached := make(chan bool, 1)
	err = auth.ErrDraining
	s.locked(func() { r, err = s.room(q.Room).serveAPICall(q, reached) })
	if err != nil || q.Do != doBroadcast || r.Count == 0 {
		return r, err
	}
	select {
	case ok := <-reached:
		if ok {
			return r, nil
		}
	case <-ctx.Done():
	}
	return r, ErrUnconfirmed
}

func (r *room) serveAPICall(q *call, reached chan<- bool) (answer result, err error) {
	if r.partition == nil || r.partition.holdsNewcomers(r.name) {
		return answer, errMoving
	}
	answer.Incomplete = r.recovery.active() || r.partition.listWait(r.name) > 0 && !r.recovery.over()
	switch q.Do {
	case doMembers:
		answer.Members = make([]ListedMember, len(r.members))
		for i, m := range r.members {
			answer.Members[i] = ListedMember{m.id, m.address, m.user, []byte(m.info), m.state, m.terms.ReadOnly}
			if hasSecret(m) {
				answer.Members[i].State = nil
			}
		}
	case doRemove:
		for _, m := range slices.Clone(r.members) {
			if m.id == q.Member || m.address == q.Member {
				r.service.expel(r, m.id)
				answer.Count++
			}
		}
		if answer.Count == 0 {
			r.service.expel(r, q.Member)
		}
	case doHasSecret:
		answer.HasSecret = slices.ContainsFunc(r.members, hasSecret)
	case doBroadcast:
		answer.Count = len(r.members)
		switch {
		case answer.Count == 0 && !answer.Incomplete:
			r.recovery.remember()
		case answer.Count == 0 && r.partition.wait(r.name) > 0:
			err = errReturning
		default:
			err = r.postAPIBroadcast(q, reached)
		}
	default:
		err = errors.ErrUnsupported
	}
	return answer, err
}

// postAPIBroadcast queues an API client's broadcast. Members accept batches only from senders on their member list, so
// a single entry adds the client to the list, carries the batch, and removes the client again. The first value sent on
// reached says whether any member acknowledged the entry.
func (r *room) postAPIBroadcast(q *call, reached chan<- bool) error {
	if slices.ContainsFunc(r.members, hasSecret) {
		return errSecret
	}
	if err := r.admitBatch(len(q.Body), r.unreached); err != nil {
		return err
	}
	r.recovery.start() // keeps the message for members that may still return
	r.service.rooms[r.name] = r
	defer r.deleteIfEmpty()
	number := r.list.newMark(r)
	batch := roomwire.Batch{Seq: 1, View: number, Body: q.Body}
	listing := roomwire.Event{
		Type: roomwire.Present, Number: number, ID: q.Member, Address: q.Member, User: q.User, Guest: true,
		Info: []byte(q.Info), State: json.RawMessage("null"),
	}
	leave := roomwire.Event{Type: roomwire.Left, Number: number, Reason: roomwire.ReasonLeft, Mark: number}
	e := r.newEntry(slices.Concat(listing.Record(), batch.Record(number), leave.Record()), len(r.members))
	sender := &member{room: r, removed: true} // marked removed so that nothing is queued for it
	sender.feed.member = sender
	e.sender, e.batch, e.unsettled = sender, roomwire.Batch{View: number}, sender.sent.unsettled.PushBack(batch.Seq)
	e.unreached, r.unreached = true, r.unreached+e.size()
	report := func(ok bool) {
		select {
		case reached <- ok:
		default:
		}
	}
	e.reached, e.freed = func() { report(true) }, func() { report(false) }
	r.recovery.keep(e)
	r.announce(e, nil)
	return nil
}
