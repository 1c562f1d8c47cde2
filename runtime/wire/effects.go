package wire

import "github.com/hyroute/hyroute/runtime/engine"

// effect writes or reads the fields of an effect.
func (f *fields) effect(e engine.Effect) {
	switch e := e.(type) {
	case *engine.DeployNodeStub:
		f.line("deploy-node-stub", "stub domain", &e.Stub, &e.Domain)
	case *engine.ConnectStub:
		f.line("connect-stub", "stub", &e.Stub)
	case *engine.CloseStub:
		f.line("close-stub", "stub", &e.Stub)
	case *engine.Subscribe:
		f.line("subscribe", "job stub addresses", &e.Job, &e.Stub, &e.Addresses)
	case *engine.Unsubscribe:
		f.line("unsubscribe", "job stub addresses", &e.Job, &e.Stub, &e.Addresses)
	case *engine.RegisterEndpoint:
		f.line("register-endpoint", "job stub address expires", &e.Job, &e.Stub, &e.Address, &e.Expires)
	case *engine.RefuseEndpoint:
		f.line("refuse-endpoint", "address reason", &e.Address, &e.Reason)
	case *engine.RefreshEndpoint:
		f.line("refresh-endpoint", "job stub address", &e.Job, &e.Stub, &e.Address)
	case *engine.UnregisterEndpoint:
		f.line("unregister-endpoint", "job stub address", &e.Job, &e.Stub, &e.Address)
	case *engine.QueryRegistry:
		f.line("query-registry", "job stub registry resource", &e.Job, &e.Stub, &e.Registry, &e.Resource)
	case *engine.NameHandle:
		f.line("name-handle", "stub handle runtime", &e.Stub, &e.Handle, &e.Runtime)
	case *engine.Transmit:
		f.line("transmit", "stub handle head pad parts", &e.Stub, &e.Handle, &e.Head, &e.Pad, &e.Parts)
	case *engine.Forward:
		f.line("forward", "msg stub", &e.Msg, &e.Stub)
	case *engine.Hold:
		f.line("hold", "session number frame offset length", &e.Session, &e.Number, &e.Frame, &e.Offset, &e.Length)
	case *engine.Drop:
		f.line("drop", "session first last", &e.Session, &e.First, &e.Last)
	case *engine.Deliver:
		f.line("deliver", "delivery msg json session first last from to listener path",
			&e.Delivery, &e.Msg, &e.JSON, &e.Session, &e.First, &e.Last, &e.From, &e.To, &e.Listener, &e.Path)
	case *engine.Discard:
		f.line("discard", "json reason", &e.JSON, &e.Reason)
	case *engine.Settle:
		f.line("settle", "msg outcome reason maybe", &e.Msg, &e.Outcome, &e.Reason, &e.Maybe)
	case *engine.GiveUpAnswer:
		f.line("give-up-answer", "msg", &e.Msg)
	case *engine.Release:
		f.line("release", "msg", &e.Msg)
	case *engine.Signal:
		f.line("signal", "peer kind attempt addresses", &e.Peer, &e.Kind, &e.Attempt, &e.Addresses)
	case *engine.DialPeer:
		f.line("dial-peer", "stub peer attempt", &e.Stub, &e.Peer, &e.Attempt)
	case *engine.AnswerPeer:
		f.line("answer-peer", "stub peer attempt", &e.Stub, &e.Peer, &e.Attempt)
	case *engine.RestartPeer:
		f.line("restart-peer", "stub generation", &e.Stub, &e.Generation)
	case *engine.Routed:
		f.line("routed", "from to by stub peer reason steps", &e.From, &e.To, &e.By, &e.Stub, &e.Peer, &e.Reason,
			(*steps)(&e.Steps))
	case *engine.PathChanged:
		f.line("path-changed", "peer session stub path reason", &e.Peer, &e.Session, &e.Stub, &e.Path, &e.Reason)
	case *engine.SessionReset:
		f.line("session-reset", "peer session doubt reason", &e.Peer, &e.Session, &e.Doubt, &e.Reason)
	case *engine.Gap:
		f.line("gap", "peer session", &e.Peer, &e.Session)
	case *engine.PresenceChanged:
		f.line("presence-changed", "peer status reason", &e.Peer, &e.Status, &e.Reason)
	case *engine.Explained:
		f.line("explained", "job by stub peer path reason steps", &e.Job, &e.By, &e.Stub, &e.Peer, &e.Path, &e.Reason,
			(*steps)(&e.Steps))
	case *engine.AskApplication:
		f.line("ask-application", "job question from to peer", &e.Job, &e.Question, &e.From, &e.To, &e.Peer)
	case *engine.CopyJudged:
		f.line("copy-judged", "job decision", &e.Job, &e.Decision)
	case *engine.PolicyTaken:
		f.line("policy-taken", "job problem", &e.Job, &e.Problem)
	case *engine.SessionStats:
		f.line("session-stats", "job session peer stub lane path rtt acknowledged resent repeated queued unacknowledged",
			&e.Job, &e.Session, &e.Peer, &e.Stub, &e.Lane, &e.Path, &e.RTT, &e.Acknowledged, &e.Resent, &e.Repeated,
			&e.Queued, &e.Unacknowledged)
	case *engine.Stats:
		f.line("stats", "job dropped", &e.Job, &e.Dropped)
	case *engine.Wake:
		f.line("wake", "at", &e.At)
	}
}

// newEffect returns an empty effect for a verb, or nil if the verb is unknown.
func newEffect(verb []byte) engine.Effect {
	switch string(verb) {
	case "deploy-node-stub":
		return new(engine.DeployNodeStub)
	case "connect-stub":
		return new(engine.ConnectStub)
	case "close-stub":
		return new(engine.CloseStub)
	case "subscribe":
		return new(engine.Subscribe)
	case "unsubscribe":
		return new(engine.Unsubscribe)
	case "register-endpoint":
		return new(engine.RegisterEndpoint)
	case "refuse-endpoint":
		return new(engine.RefuseEndpoint)
	case "refresh-endpoint":
		return new(engine.RefreshEndpoint)
	case "unregister-endpoint":
		return new(engine.UnregisterEndpoint)
	case "query-registry":
		return new(engine.QueryRegistry)
	case "name-handle":
		return new(engine.NameHandle)
	case "transmit":
		return new(engine.Transmit)
	case "forward":
		return new(engine.Forward)
	case "hold":
		return new(engine.Hold)
	case "drop":
		return new(engine.Drop)
	case "deliver":
		return new(engine.Deliver)
	case "discard":
		return new(engine.Discard)
	case "settle":
		return new(engine.Settle)
	case "give-up-answer":
		return new(engine.GiveUpAnswer)
	case "release":
		return new(engine.Release)
	case "signal":
		return new(engine.Signal)
	case "dial-peer":
		return new(engine.DialPeer)
	case "answer-peer":
		return new(engine.AnswerPeer)
	case "restart-peer":
		return new(engine.RestartPeer)
	case "routed":
		return new(engine.Routed)
	case "path-changed":
		return new(engine.PathChanged)
	case "session-reset":
		return new(engine.SessionReset)
	case "gap":
		return new(engine.Gap)
	case "presence-changed":
		return new(engine.PresenceChanged)
	case "explained":
		return new(engine.Explained)
	case "ask-application":
		return new(engine.AskApplication)
	case "copy-judged":
		return new(engine.CopyJudged)
	case "policy-taken":
		return new(engine.PolicyTaken)
	case "session-stats":
		return new(engine.SessionStats)
	case "stats":
		return new(engine.Stats)
	case "wake":
		return new(engine.Wake)
	}
	return nil
}
