package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/session"
)

// handle passes an event to the parts that it concerns.
func (e *Engine) handle(ev Event) {
	switch ev := ev.(type) {
	case *EndpointRegistered:
		if e.registrar.add(ev.Address) {
			e.outbox.redeliver(ev.Address)
			e.grace.retry()
			e.lookups.movedHere(ev.Address)
		}
	case *EndpointUnregistered:
		e.registrar.remove(ev.Address)
	case *MessagePosted:
		e.outbox.post(ev)
	case *AnswerReceived:
		e.outbox.answerReceived(ev)
	case *FrameReceived:
		e.sessions.FrameReceived(ev.Stub, ev.Handle, ev.Frame, ev.Head, ev.Size)
		e.inbox.frameFrom(ev.User)
	case *HandleNamed:
		if e.nodes.trusts(ev.Stub, ev.Runtime.Domain()) && e.resolver.MayUse(ev.Runtime.Domain()) {
			e.sessions.HandleNamed(ev.Stub, ev.Handle, ev.Runtime)
		} else {
			// The name is not trusted, but the handle must still lose its old meaning. The host authenticates the
			// following frames as coming from ev.Runtime, so they must not be attributed to the previous runtime.
			e.sessions.HandleNamed(ev.Stub, ev.Handle, address.Address{})
		}
	case *NoticeReceived:
		e.sessions.Returned(ev.Stub, ev.Handle, ev.Reason, ev.Head)
		e.sessions.Notice(ev.Stub, ev.Handle, ev.Reason)
	case *JSONReceived:
		e.inbox.receivePlain(ev)
	case *StubChanged:
		if !e.nodes.stubChanged(ev) {
			e.peers.stubChanged(ev)
		}
	case *OpenSent:
		e.nodes.openSent(ev)
	case *OpenRefused:
		e.nodes.openRefused(ev.Stub)
	case *StubBlocked:
		e.sessions.Blocked(ev.Stub, true)
	case *StubWritable:
		e.sessions.Blocked(ev.Stub, false)
	case *StubParallel:
		e.sessions.ChannelParallel(ev.Stub, ev.Parallel, ev.Trying)
	case *SocketMoved:
		e.sessions.SocketMoved(e.now - min(ev.Ago, e.now))
	case *RelayGranted:
		e.sessions.RelayGranted(ev.Stub, ev.Rate)
	case *RegistryAnswered:
		e.jobs.answer(ev)
	case *RegistrationNotified:
		e.lookups.registrationChanged(ev)
	case *SignalReceived:
		e.peers.signalReceived(ev)
	case *PeerListed:
		e.lookups.prefetch(ev.Addresses)
	case *NetworkChanged:
		e.sessions.NetworkChanged()
		e.nodes.networkChanged()
		e.peers.networkChanged()
	case *DeliveryRefused:
		e.deliveries.refused(ev)
	case *ExplanationAsked:
		e.router.explain(ev)
	case *Restored:
		e.restarted(ev)
	case *PolicyGiven:
		if e.policy.replace(ev) {
			e.peers.policyChanged()
		}
	case *CopyReceived:
		e.policy.judgeCopy(ev)
	case *ApplicationAnswered:
		e.policy.answered(ev)
	case *ClockSet:
		e.resolver.SetClock(ev.Local)
	case *StatsAsked:
		e.reportStats(ev.Job)
	case *Closing:
		e.close()
	case *TimePassed:
	}
}

// handleSessionActions turns the session layer's pending actions into effects and calls to the engine's parts. It
// emits SessionReset and Gap only with reportResets, and returns whether there were any actions.
func (e *Engine) handleSessionActions(reportResets bool) bool {
	actions := e.sessions.Actions()
	for _, a := range actions {
		switch a := a.(type) {
		case *session.Name:
			e.emit(&NameHandle{Stub: a.Stub, Handle: a.Handle, Runtime: a.Peer})
		case *session.Transmit:
			e.emit((*Transmit)(a))
		case *session.Hold:
			e.emit((*Hold)(a))
		case *session.Drop:
			e.emit((*Drop)(a))
		case *session.Arrived:
			e.inbox.arrived(a)
		case *session.Settled:
			e.outbox.sessionSettled(a)
		case *session.Past:
			e.outbox.sessionPast(a)
		case *session.Preferred:
			e.peers.pathChanged(a)
		case *session.StreamReset:
			if reportResets {
				e.emit(&SessionReset{Peer: a.Peer, Session: a.Session, Doubt: a.Doubt, Reason: a.Reason})
			}
		case *session.Gap:
			e.inbox.dropSession(a.Session)
			if reportResets {
				e.emit(&Gap{Peer: a.Peer, Session: a.Session})
			}
		case *session.Presence:
			e.presenceChanged(a)
		case *session.CloseChannel:
			e.peers.closeSurplus(a.Stub)
		case *session.RestartChannel:
			e.peers.restartICE(a.Stub)
		}
	}
	return len(actions) > 0
}

func (e *Engine) presenceChanged(a *session.Presence) {
	status := "disconnected"
	if a.Live {
		status = "live"
	}
	e.emit(&PresenceChanged{Peer: a.Peer, Status: status, Reason: a.Reason})
	e.peers.presenceChanged(a.Peer, a.Live)
	if a.Live {
		e.lookups.peerOnline(a.Peer)
	} else {
		e.lookups.peerOffline(a.Peer)
	}
}

func (e *Engine) nodeConnected(n *nodeConn, resumed bool) {
	e.registrar.nodeConnected(n, resumed)
	e.lookups.nodeConnected(n)
}

func (e *Engine) nodeAdmitted(n *nodeConn) {
	n.flush()
	e.peers.nodeConnected(n)
}

func (e *Engine) nodeSocketLost(n *nodeConn) {
	e.jobs.cancelSentTo(n)
	e.lookups.nodeSocketLost(n)
	e.registrar.nodeSocketLost(n)
}

func (e *Engine) nodeFailed(n *nodeConn) {
	if n.failure() == superseded {
		e.sessions.Supersede(e.nodes.superseded)
		e.peers.closeSuperseded()
		e.policy.rejectSuperseded(e.nodes.superseded)
	}
	n.rejectQueued()
	e.lookups.nodeFailed(n)
}

func (e *Engine) reportStats(job uint64) {
	for _, s := range e.sessions.Stats() {
		e.emit(&SessionStats{
			Job: job, Session: s.Session, Peer: s.Peer, Stub: s.Stub, Lane: s.Lane, Path: pathName(s.Direct),
			RTT: s.RTT, Acknowledged: s.Acknowledged, Resent: s.Resent, Repeated: s.Repeated,
			Queued: s.Queued, Unacknowledged: s.Unacknowledged,
		})
	}
	e.emit(&Stats{Job: job, Dropped: e.sessions.Dropped()})
}
