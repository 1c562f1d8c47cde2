package wire

import "github.com/hyroute/hyroute/runtime/engine"

// event writes or reads the fields of an event.
func (f *fields) event(e engine.Event) {
	switch e := e.(type) {
	case *engine.EndpointRegistered:
		f.line("endpoint-registered", "address", &e.Address)
	case *engine.EndpointUnregistered:
		f.line("endpoint-unregistered", "address", &e.Address)
	case *engine.MessagePosted:
		f.line("message-posted", "msg from to size wish deadline answer plain lane response lazy sliding automatic",
			&e.Msg, &e.From, &e.To, &e.Size, &e.Wish, &e.Deadline, &e.Answer, &e.Plain, &e.Lane, &e.Response, &e.Lazy,
			&e.Sliding, &e.Automatic)
	case *engine.AnswerReceived:
		f.line("answer-received", "msg more", &e.Msg, &e.More)
	case *engine.FrameReceived:
		f.line("frame-received", "stub handle frame head size user internal", &e.Stub, &e.Handle, &e.Frame, &e.Head,
			&e.Size, &e.User, &e.Internal)
	case *engine.HandleNamed:
		f.line("handle-named", "stub handle runtime", &e.Stub, &e.Handle, &e.Runtime)
	case *engine.NoticeReceived:
		f.line("notice-received", "stub handle reason head", &e.Stub, &e.Handle, &e.Reason, &e.Head)
	case *engine.JSONReceived:
		f.line("json-received", "json stub from to user", &e.JSON, &e.Stub, &e.From, &e.To, &e.User)
	case *engine.StubChanged:
		f.line("stub-changed", "stub status resumed reason", &e.Stub, &e.Status, &e.Resumed, &e.Reason)
	case *engine.StubBlocked:
		f.line("stub-blocked", "stub", &e.Stub)
	case *engine.StubWritable:
		f.line("stub-writable", "stub", &e.Stub)
	case *engine.StubParallel:
		f.line("stub-parallel", "stub parallel trying", &e.Stub, &e.Parallel, &e.Trying)
	case *engine.OpenSent:
		f.line("open-sent", "stub resuming", &e.Stub, &e.Resuming)
	case *engine.OpenRefused:
		f.line("open-refused", "stub", &e.Stub)
	case *engine.SocketMoved:
		f.line("socket-moved", "ago", &e.Ago)
	case *engine.RelayGranted:
		f.line("relay-granted", "stub rate", &e.Stub, &e.Rate)
	case *engine.RegistryAnswered:
		f.line("registry-answered", "job code runtime sessions", &e.Job, &e.Code, &e.Runtime, &e.Sessions)
	case *engine.RegistrationNotified:
		f.line("registration-notified", "address status", &e.Address, &e.Status)
	case *engine.SignalReceived:
		f.line("signal-received", "peer kind attempt", &e.Peer, &e.Kind, &e.Attempt)
	case *engine.PeerListed:
		f.line("peer-listed", "peer addresses", &e.Peer, &e.Addresses)
	case *engine.NetworkChanged:
		f.line("network-changed", "")
	case *engine.DeliveryTaken:
		f.line("delivery-taken", "delivery automatic", &e.Delivery, &e.Automatic)
	case *engine.DeliveryRefused:
		f.line("delivery-refused", "delivery reason", &e.Delivery, &e.Reason)
	case *engine.ExplanationAsked:
		f.line("explanation-asked", "job from to wish", &e.Job, &e.From, &e.To, &e.Wish)
	case *engine.Restored:
		f.line("restored", "wall seed domains direct quiet resident",
			&e.Wall, (*bits)(&e.Seed), &e.Domains, &e.Direct, &e.Quiet, &e.Resident)
	case *engine.PolicyGiven:
		f.line("policy-given", "job rules", &e.Job, &e.Rules)
	case *engine.CopyReceived:
		f.line("copy-received", "job from to user", &e.Job, &e.From, &e.To, &e.User)
	case *engine.ApplicationAnswered:
		f.line("application-answered", "job decision", &e.Job, &e.Decision)
	case *engine.ClockSet:
		f.line("clock-set", "local", &e.Local)
	case *engine.StatsAsked:
		f.line("stats-asked", "job", &e.Job)
	case *engine.Closing:
		f.line("closing", "")
	case *engine.TimePassed:
		f.line("time-passed", "")
	}
}

// statuses holds the names of the engine.Status values.
var statuses = []string{"created", "in-progress", "live", "disconnected", "failed"}

// wish writes or reads a path preference, which is "never" or omitted.
func (f *fields) wish(key string, v *engine.Wish) {
	if f.begin(key, *v != engine.WishNever) && f.only("never") {
		*v = engine.WishNever
	}
}

// newEvent returns an empty event for a verb, or nil if the verb is unknown.
func newEvent(verb []byte) engine.Event {
	switch string(verb) {
	case "endpoint-registered":
		return new(engine.EndpointRegistered)
	case "endpoint-unregistered":
		return new(engine.EndpointUnregistered)
	case "message-posted":
		return new(engine.MessagePosted)
	case "answer-received":
		return new(engine.AnswerReceived)
	case "frame-received":
		return new(engine.FrameReceived)
	case "handle-named":
		return new(engine.HandleNamed)
	case "notice-received":
		return new(engine.NoticeReceived)
	case "json-received":
		return new(engine.JSONReceived)
	case "stub-changed":
		return new(engine.StubChanged)
	case "stub-blocked":
		return new(engine.StubBlocked)
	case "stub-writable":
		return new(engine.StubWritable)
	case "stub-parallel":
		return new(engine.StubParallel)
	case "open-sent":
		return new(engine.OpenSent)
	case "open-refused":
		return new(engine.OpenRefused)
	case "socket-moved":
		return new(engine.SocketMoved)
	case "relay-granted":
		return new(engine.RelayGranted)
	case "registry-answered":
		return new(engine.RegistryAnswered)
	case "registration-notified":
		return new(engine.RegistrationNotified)
	case "signal-received":
		return new(engine.SignalReceived)
	case "peer-listed":
		return new(engine.PeerListed)
	case "network-changed":
		return new(engine.NetworkChanged)
	case "delivery-taken":
		return new(engine.DeliveryTaken)
	case "delivery-refused":
		return new(engine.DeliveryRefused)
	case "explanation-asked":
		return new(engine.ExplanationAsked)
	case "restored":
		return new(engine.Restored)
	case "policy-given":
		return new(engine.PolicyGiven)
	case "copy-received":
		return new(engine.CopyReceived)
	case "application-answered":
		return new(engine.ApplicationAnswered)
	case "clock-set":
		return new(engine.ClockSet)
	case "stats-asked":
		return new(engine.StatsAsked)
	case "closing":
		return new(engine.Closing)
	case "time-passed":
		return new(engine.TimePassed)
	}
	return nil
}
