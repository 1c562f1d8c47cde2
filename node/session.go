package node

import (
	"bytes"
	"container/list"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/runtime/address"
)

// A session holds a runtime's subscriptions and allocated addresses at this node. It survives a re-open, and ends when
// the runtime closes it, opens a new one, is revoked, or has no socket for Limits.ForgetAfter. It is unrelated to the
// sessions between two runtimes, whose frames the node only relays.
type session struct {
	node   *Node
	route  *route
	token  string // the runtimeToken that a re-open must present
	signed bool   // the open had a valid signature

	outdated atomic.Bool // see Node.RefuseOutdated

	mu        sync.Mutex
	over      bool                       // the session has ended
	absence   *absence                   // nil while the runtime has a socket
	subs      map[address.Address]func() // the function releases the subscription's quota and budget
	allocated map[address.Address]string // the value is the allocation key

	departure *list.Element // its place in Node.departed, whose lock guards it
}

func newSession(n *Node, r *route, signed bool) *session {
	return &session{
		node: n, route: r, token: newToken(), signed: signed,
		subs: map[address.Address]func(){}, allocated: map[address.Address]string{},
	}
}

// Receive implements engine.Receiver.
func (s *session) Receive(message []byte) bool {
	c := s.route.client.Load()
	if c == nil {
		s.node.config.Drops.Add(drops.Offline, s.route.url.String(), 1)
		return false
	}
	message, admitted := s.admitPublication(message)
	return admitted && c.socket.send(message)
}

// subscribe subscribes the session to addresses. If any of them exceeds a limit, none is added.
func (s *session) subscribe(login *auth.Login, addresses ...address.Address) *refusal.Error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.over {
		return refusal.New(403, "the session has ended")
	}
	fresh := map[address.Address]func(){}
	defer func() {
		for _, release := range fresh {
			release()
		}
	}()
	for _, a := range addresses {
		if s.subs[a] != nil || fresh[a] != nil {
			continue
		}
		release, err := s.reserve(login, a, len(s.subs)+len(fresh))
		if err != nil {
			return refusal.OverLimit(403, err)
		}
		fresh[a] = release
	}
	for a, release := range fresh {
		if err := s.node.config.Engine.Subscribe(a, s); err != nil {
			return refusal.EngineFailed(err)
		}
		s.subs[a] = release
		delete(fresh, a)
	}
	return nil
}

// reserve counts one more subscription against the limits and the memory budget. held is the number of subscriptions
// that the session already has.
func (s *session) reserve(login *auth.Login, a address.Address, held int) (release func(), err error) {
	if limit := s.node.config.Limits.Subscriptions; held >= limit {
		return nil, &auth.LimitError{Limit: "limits.perConnection.subscriptions", Value: limit}
	}
	uncount, err := login.Subscribe(held)
	if err != nil {
		return nil, err
	}
	memory, cost := s.node.config.Budget, addressCost(a)
	if err := memory.Reserve(budget.Subscriptions, cost, held*cost); err != nil {
		uncount()
		return nil, err
	}
	stopWaking := s.node.wakeups.whileWatched(a, login)
	return func() {
		stopWaking()
		uncount()
		memory.Release(budget.Subscriptions, cost)
	}, nil
}

func (s *session) unsubscribe(addresses ...address.Address) *refusal.Error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range addresses {
		if _, ok := s.subs[a]; !ok {
			continue
		}
		if err := s.node.config.Engine.Unsubscribe(a, s); err != nil {
			return refusal.EngineFailed(err)
		}
		s.subs[a]()
		delete(s.subs, a)
	}
	return nil
}

func (s *session) subscribed(a address.Address) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.subs[a]
	return ok
}

// end stops the session's timers and releases its subscriptions and allocated addresses.
func (s *session) end() {
	s.present()
	s.mu.Lock()
	s.over = true
	var failed error
	for a, release := range s.subs {
		release()
		failed = errors.Join(failed, s.node.config.Engine.Unsubscribe(a, s))
	}
	clear(s.subs)
	allocated := s.allocated
	s.allocated = nil
	s.mu.Unlock()
	if failed != nil {
		s.node.config.Logger.Error("unsubscribing failed", "runtime", s.route.url.String(), "error", failed)
	}
	for a, key := range allocated {
		s.node.config.Budget.Release(budget.Registry, addressCost(a)+len(key))
		s.node.allocations.set(a, address.Address{})
	}
}

// maySubscribe refuses a subscription to a service of the node or to a component of another runtime. A subscription to
// another runtime's entity is allowed, because messages to an owned entity go only to its owner.
func (s *session) maySubscribe(a address.Address) *refusal.Error {
	switch a.Class() {
	case address.Backend:
		return refusal.New(403, "body: "+a.String()+" is a service of the node")
	case address.Runtime, address.Signalling:
		if a.Within(s.route.url) {
			return nil
		}
		if s.signed || address.IsRuntimeID(a.ID()) || s.node.routes.hasSession(a.Entity()) {
			return refusal.New(403, "body: "+a.String()+" belongs to another runtime")
		}
	}
	return nil
}

// maySend returns an error unless the session's runtime may use from as its sender address.
func (s *session) maySend(login *auth.Login, from address.Address) *refusal.Error {
	if from.Within(s.route.url) {
		return nil
	}
	entity := from.Entity()
	switch from.Class() {
	case address.Runtime, address.Signalling:
		return s.claim(login, from)
	case address.Entity, address.Publish:
	default:
		return refusal.New(403, "from: "+from.String()+" cannot be a sender")
	}
	owner, err := s.node.registry.Owner(entity)
	switch {
	case err != nil:
		return err
	case owner == s.route.url:
		return nil
	case s.node.registry.Protected(entity): // the answer does not reveal whether its user is online
		return refusal.New(403, "from: "+from.String()+" must be registered by this runtime before it can send")
	case !owner.IsZero():
		return refusal.New(403, "from: "+from.String()+" belongs to another runtime")
	case s.subscribed(entity), from.Class() == address.Entity && s.subscribed(from):
		return nil
	}
	return s.claim(login, from)
}

// claim lets an unsigned runtime send from an unowned address, and subscribes the session to that address. reTHINK
// clients need this, because they neither register nor subscribe before they send.
func (s *session) claim(login *auth.Login, a address.Address) *refusal.Error {
	if s.signed || a.Scheme() == "runtime" && (address.IsRuntimeID(a.ID()) || s.node.routes.hasSession(a.Entity())) {
		return refusal.New(403, "from: "+a.String()+" is neither registered nor subscribed by this runtime")
	}
	if a.Class() == address.Publish {
		a = a.Entity()
	}
	return s.subscribe(login, a)
}

// newToken returns a random (version 4) UUID.
func newToken() string {
	var b [16]byte
	rand.Read(b[:]) // never fails
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// admitPublication strips the prefix of markSender or markNotice, if there is one. It reports false if the messaging
// rules forbid messages between the sender and this runtime.
func (s *session) admitPublication(message []byte) ([]byte, bool) {
	rest, marked := bytes.CutPrefix(message, []byte(senderMark))
	if !marked {
		return message, true
	}
	mark, rest, _ := bytes.Cut(rest, []byte("\n,"))
	sender, party := readMark(mark)
	if own := s.route.sharedLogin.Load(); own == nil || !s.node.mayHearOf(own, sender, party) {
		return nil, false
	}
	return append([]byte{'{'}, rest...), true
}
