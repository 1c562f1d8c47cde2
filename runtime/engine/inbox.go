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
func (ib *inbox) frameFrom(user string) { ib.current.User = user }

// arrived handles a message that the latest frame has completed.
func (ib *inbox) arrived(a *session.Arrived) {
	ib.current.Arrived = *a
	ib.receive(&ib.current)
}

// receive runs all checks on a session message: for a listener, for the sender's name, and of the policy.
func (ib *inbox) receive(a *arrival) {
	if !ib.resolver.Listens(a.To) {
		if !ib.grace.hold(a) {
			ib.refuseAbsent(a)
		}
		return
	}
	if a.From == ib.lastFrom && a.Peer == ib.lastPeer {
		ib.admit(a)
		return
	}
	switch entity := a.From.Entity(); {
	case entity == a.Peer || namedAfter(entity, a.Peer):
		ib.lastFrom, ib.lastPeer = a.From, a.Peer
		ib.admit(a)
	case a.From.Class() != address.Entity || !ib.resolver.MayUse(entity.Domain()):
		ib.refuse(a, session.RefuseNotBound)
	default:
		ib.senders.verify(a)
	}
}

// namedAfter reports whether an entity has the same domain and ID as a runtime. A runtime's ID is the fingerprint of
// its key, so such a name proves its owner without a registry query.
func namedAfter(entity, runtime address.Address) bool {
	return entity.Class() == address.Entity && entity.ID() == runtime.ID() && entity.Host() == runtime.Host()
}

// resume continues the checks of a message whose sender is verified. It checks for a listener again, because the
// listener may have been removed while the message waited.
func (ib *inbox) resume(a *arrival) {
	if ib.resolver.Listens(a.To) {
		ib.admit(a)
	} else {
		ib.refuseAbsent(a)
	}
}

// admit applies the policy to a message, and delivers, holds or refuses the message accordingly.
func (ib *inbox) admit(a *arrival) {
	switch ib.resolver.AdmitsUser(a.From, a.To, a.User) {
	case policy.Ask:
		if !ib.policy.holdIncoming(a) {
			ib.refuse(a, session.RefuseForbidden)
		}
	case policy.No:
		ib.reportBlocked(a.From, a.To)
		ib.refuse(a, session.RefuseForbidden)
	default:
		ib.deliveries.startSession(&a.Arrived)
	}
}

// reportBlocked tells the host that the policy has refused a message, because a call may be waiting for that message.
func (ib *inbox) reportBlocked(from, to address.Address) {
	ib.emit(&Routed{From: from, To: to, By: "none", Reason: ReasonBlocked})
}

// refuseAbsent refuses a message that has no listener. The refusal code tells the sender whether the recipient may have
// moved to another runtime.
func (ib *inbox) refuseAbsent(a *arrival) {
	if a.To.Within(ib.config.Runtime) || a.To.Class() != address.Entity || ib.resolver.Listens(a.To.Entity()) {
		ib.refuse(a, session.RefuseNoListener)
	} else {
		ib.refuse(a, session.RefuseMoved)
	}
}

func (ib *inbox) refuse(a *arrival, code uint8) {
	ib.emit(&Drop{Session: a.Receipt.Session, First: a.First, Last: a.Last})
	ib.sessions.Refuse(a.Receipt, code)
}

// receivePlain handles a plain (JSON) message from a node.
func (ib *inbox) receivePlain(ev *JSONReceived) {
	reason := ib.admitPlain(ev)
	if reason != "" {
		ib.emit(&Discard{JSON: ev.JSON, Reason: reason})
	}
}

// admitPlain delivers or holds a plain message and returns "", or returns the reason for discarding the message.
func (ib *inbox) admitPlain(ev *JSONReceived) (refusal string) {
	published := ev.To.Class() == address.Publish
	switch {
	case !ib.resolver.Listens(ev.To):
		return "no-listener"
	case published && ib.resolver.Ours(ev.From):
		return "echo" // this runtime's own publication, which was delivered locally when it was posted
	case !ib.nodes.trusts(ev.Stub, ev.From.Domain()) && !(published && ib.nodes.trusts(ev.Stub, ev.To.Domain())):
		return "not-bound"
	}
	switch decision := ib.resolver.AdmitsUser(ev.From, ev.To, ev.User); {
	case decision == policy.No:
		ib.reportBlocked(ev.From, ev.To)
		return "refused"
	case ib.deliveries.full(ev.To, false):
		return "too-many"
	case decision != policy.Ask:
		ib.deliveries.startPlain(ev)
	case !ib.policy.holdPlain(ev):
		return "too-many"
	}
	return ""
}

// dropSession discards the held messages of a session whose peer has reset its stream. Their sender was told that their
// delivery is uncertain, and delivering them after the gap would put them out of order.
func (ib *inbox) dropSession(id uint64) {
	ib.senders.dropSession(id)
	ib.policy.dropSession(id)
	ib.grace.dropSession(id)
}
