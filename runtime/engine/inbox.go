package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/policy"
	"github.com/hyroute/hyroute/runtime/session"
)

// inbox decides whether an incoming message reaches a listener. A listener must exist, the sender's address must belong
// to the runtime that sent the message, and the policy must allow the message. The inbox never forwards a message.
type inbox struct {
	*env
	nodes      *nodeTable
	senders    *senderTable
	grace      *restartGrace
	policy     *policyGate
	deliveries *deliveries

	// lastFrom and lastPeer cache the last sender whose address alone proved that it belongs to its runtime. The next
	// message usually has the same sender.
	lastFrom, lastPeer address.Address

	// current is reused for every message. Snapshots omit it, because a session completes messages only while a frame
	// is being handled.
	current arrival
}

// arrival is a message from a session, with the verified user of its sender.
type arrival struct {
	session.Arrived
	User string
}

// frameFrom records the verified user of the latest frame. The messages that this frame completes get that user.
func (x *inbox) frameFrom(user string) { x.current.User = user }

// arrived handles a message that the latest frame has completed.
func (x *inbox) arrived(a *session.Arrived) {
	x.current.Arrived = *a
	x.receive(&x.current)
}

// receive runs all checks on a session message: for a listener, for the sender's name, and of the policy.
func (x *inbox) receive(a *arrival) {
	if !x.resolver.Listens(a.To) {
		if !x.grace.hold(a) {
			x.refuseAbsent(a)
		}
		return
	}
	if a.From == x.lastFrom && a.Peer == x.lastPeer {
		x.admit(a)
		return
	}
	switch entity := a.From.Entity(); {
	case entity == a.Peer || namedAfter(entity, a.Peer):
		x.lastFrom, x.lastPeer = a.From, a.Peer
		x.admit(a)
	case a.From.Class() != address.Entity || !x.resolver.MayUse(entity.Domain()):
		x.refuse(a, session.RefuseNotBound)
	default:
		x.senders.verify(a)
	}
}

// namedAfter reports whether an entity has the same domain and ID as a runtime. A runtime's ID is the fingerprint of
// its key, so such a name proves its owner without a registry query.
func namedAfter(entity, runtime address.Address) bool {
	return entity.Class() == address.Entity && entity.ID() == runtime.ID() && entity.Host() == runtime.Host()
}

// resume continues the checks of a message whose sender is verified. It checks for a listener again, because the
// listener may have been removed while the message waited.
func (x *inbox) resume(a *arrival) {
	if x.resolver.Listens(a.To) {
		x.admit(a)
	} else {
		x.refuseAbsent(a)
	}
}

// admit applies the policy to a message, and delivers, holds or refuses the message accordingly.
func (x *inbox) admit(a *arrival) {
	switch x.resolver.AdmitsUser(a.From, a.To, a.User) {
	case policy.Ask:
		if !x.policy.holdIncoming(a) {
			x.refuse(a, session.RefuseForbidden)
		}
	case policy.No:
		x.refuse(a, session.RefuseForbidden)
	default:
		x.deliveries.startSession(&a.Arrived)
	}
}

// refuseAbsent refuses a message that has no listener. The refusal code tells the sender whether the recipient may have
// moved to another runtime.
func (x *inbox) refuseAbsent(a *arrival) {
	if a.To.Within(x.config.Runtime) || a.To.Class() != address.Entity || x.resolver.Listens(a.To.Entity()) {
		x.refuse(a, session.RefuseNoListener)
	} else {
		x.refuse(a, session.RefuseMoved)
	}
}

func (x *inbox) refuse(a *arrival, code uint8) {
	x.emit(&Drop{Session: a.Receipt.Session, First: a.First, Last: a.Last})
	x.sessions.Refuse(a.Receipt, code)
}

// receivePlain handles a plain (JSON) message from a node.
func (x *inbox) receivePlain(ev *JSONReceived) {
	if reason := x.admitPlain(ev); reason != "" {
		x.emit(&Discard{JSON: ev.JSON, Reason: reason})
	}
}

// admitPlain delivers or holds a plain message and returns "", or returns the reason for discarding the message.
func (x *inbox) admitPlain(ev *JSONReceived) (refusal string) {
	published := ev.To.Class() == address.Publish
	switch {
	case !x.resolver.Listens(ev.To):
		return "no-listener"
	case published && x.resolver.Ours(ev.From):
		return "echo" // this runtime's own publication, which was delivered locally when it was posted
	case !x.nodes.trusts(ev.Stub, ev.From.Domain()) && !(published && x.nodes.trusts(ev.Stub, ev.To.Domain())):
		return "not-bound"
	}
	switch decision := x.resolver.AdmitsUser(ev.From, ev.To, ev.User); {
	case decision == policy.No:
		return "refused"
	case x.deliveries.full(ev.To, false):
		return "too-many"
	case decision != policy.Ask:
		x.deliveries.startPlain(ev)
	case !x.policy.holdPlain(ev):
		return "too-many"
	}
	return ""
}

// dropSession discards the held messages of a session whose peer has reset its stream. Their sender was told that their
// delivery is uncertain, and delivering them after the gap would put them out of order.
func (x *inbox) dropSession(id uint64) {
	x.senders.dropSession(id)
	x.policy.dropSession(id)
	x.grace.dropSession(id)
}
