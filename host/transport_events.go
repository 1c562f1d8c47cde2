package host

import (
	"github.com/hyroute/hyroute/p2p"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/stubs"
)

// withoutUsers removes what the node of another domain says about logins. Its users are not this domain's, and it
// may revoke only the runtimes of its own domain.
func withoutUsers(domain string, sink func(stubs.Event)) func(stubs.Event) {
	return func(event stubs.Event) {
		switch e := event.(type) {
		case stubs.LoggedIn:
		case stubs.Revoked:
			if e.Peer.Domain() == domain {
				sink(e)
			}
		case stubs.Frame:
			e.User = ""
			sink(e)
		case stubs.Received:
			e.Envelope.User = ""
			sink(e)
		default:
			sink(e)
		}
	}
}

// signalInput is a signal that came in, or why it was dropped.
type signalInput struct {
	signal p2p.Incoming
	err    error
}

func (in signalInput) apply(l *loop) {
	s := in.signal
	switch {
	case in.err != nil:
		l.problem(in.err.Error())
	case s.ForMachine():
		l.tell(&engine.SignalReceived{Peer: s.Peer, Kind: s.Kind, Attempt: s.Attempt})
	case s.Kind == "list":
		l.tell(&engine.PeerListed{Peer: s.Peer, Addresses: s.Addresses})
	}
}

// frameInput is a session frame that came in.
type frameInput struct {
	event      engine.FrameReceived
	payload    payload
	generation uint8
}

func (in *frameInput) apply(l *loop) {
	if l.transports.stub(in.event.Stub) != nil && in.generation == l.generation { // it was not closed meanwhile
		in.payload.peer = l.transports.senderOf(&in.event)
		in.event.Frame = l.deliveries.addFrame(in.payload)
		l.tell(&in.event)
	}
}

// stubInput is another event of a stub.
type stubInput struct {
	stub       uint64
	event      stubs.Event
	generation uint8
}

func (in stubInput) apply(l *loop) { l.transports.handle(in) }

// handle passes an event of a stub on to the core.
func (t *transports) handle(in stubInput) {
	if t.stub(in.stub) == nil || in.generation != t.loop.generation {
		return // it was closed meanwhile
	}
	switch e := in.event.(type) {
	case stubs.Blocked:
		t.loop.tell(&engine.StubBlocked{Stub: in.stub})
	case stubs.Writable:
		t.loop.tell(&engine.StubWritable{Stub: in.stub})
	case stubs.Changed:
		t.changed(in.stub, e)
	case stubs.Named:
		t.nodes[in.stub].named[e.Handle] = e.Runtime.String()
		t.loop.tell(&engine.HandleNamed{Stub: in.stub, Handle: e.Handle, Runtime: e.Runtime})
	case stubs.Noticed:
		t.loop.tell(&engine.NoticeReceived{Stub: in.stub, Handle: e.Handle, Reason: uint64(e.Reason), Head: e.Head})
	case stubs.Answered:
		t.answered(e)
	case stubs.Notified:
		t.loop.tell(&engine.RegistrationNotified{Address: e.Entity, Status: e.Status})
	case stubs.Received:
		t.loop.deliveries.receivePlain(in.stub, e.Envelope)
	case stubs.LoggedIn:
		t.loop.deliveries.loggedIn(e.User)
	case stubs.Opened:
		t.loop.runtime.setLink(t.nodes[in.stub].domain, linkState{open: true})
		t.named(in.stub, e.ICEServers)
	case stubs.Renewed:
		t.named(in.stub, e.ICEServers)
	case stubs.Granted:
		t.loop.tell(&engine.RelayGranted{Stub: in.stub, Rate: e.BulkRelay})
	case stubs.Permitted:
		t.permits.confirmed(t.nodes[in.stub].domain, e)
	case stubs.Complained:
		t.loop.problem(e.Text)
	}
}

// sink takes the events of a stub. Only those that hold what others sent may wait.
func (t *transports) sink(number uint64) func(stubs.Event) {
	inbox, peers, generation := t.loop.runtime.inbox, t.p2p, t.loop.generation
	return func(event stubs.Event) {
		switch e := event.(type) {
		case stubs.Frame:
			in := &frameInput{event: engine.FrameReceived{
				Stub: number, Handle: e.Handle, Head: e.Head, Size: len(e.Payload), User: e.User,
			}}
			sender := origin{user: e.User, encrypted: e.Encrypted || e.Handle == 0} // handle 0: by DTLS
			in.payload, in.generation = payload{e.Payload, sender}, generation
			if inbox.putWeighed(in, len(e.Head)+len(e.Payload)+64) {
				t.loop.runHere()
			}
		case stubs.Received:
			if peers.IsSignal(e.Envelope) {
				// Verifying takes longer than all else, and needs nothing that the loop owns.
				in, err := peers.Receive(e.Envelope)
				inbox.put(signalInput{in, err})
				return
			}
			if inbox.putWeighed(stubInput{number, e, generation}, len(e.Envelope.Body)+256) {
				t.loop.runHere()
			}
		case stubs.Revoked:
			peers.Revoke(e.Peer)
		default:
			inbox.put(stubInput{number, e, generation})
		}
	}
}

// senderOf returns the URL of the runtime that sent a frame on an open stub.
func (t *transports) senderOf(frame *engine.FrameReceived) string {
	if n := t.nodes[frame.Stub]; n != nil {
		return n.named[frame.Handle]
	}
	return t.peers[frame.Stub].peer.String()
}

// named takes the ICE servers that a node names. Servers that learn a runtime's addresses are for its own node to name.
func (t *transports) named(stub uint64, servers []ICEServer) {
	if t.nodes[stub].domain == t.loop.runtime.domain && t.loop.runtime.options.ICEServers == nil {
		t.p2p.SetICEServers(servers)
		t.hasICE = len(servers) > 0
	}
}

func (t *transports) changed(number uint64, c stubs.Changed) {
	w := &t.loop.runtime.watchers
	if n := t.nodes[number]; n != nil {
		if n.domain == t.loop.runtime.domain && t.loop.guess.active && t.loop.checkGuess(c) {
			return
		}
		switch c.Status {
		case stubs.Live:
			t.permits.nodeConnected(n.domain)
			t.loop.runtime.setLink(n.domain, linkState{open: c.Resumed})
			if !c.Resumed && n.domain == t.loop.runtime.domain && t.loop.runtime.options.ICEServers == nil {
				t.p2p.ExpectICEServers() // a node that was restarted takes the old TURN credentials no more
			}
		case stubs.Disconnected, stubs.Failed:
			t.loop.runtime.setLink(n.domain, linkLost(t.loop.runtime.nodeURL(n.domain), c))
		}
		if c.Status != stubs.Live {
			t.loop.claims.lost(number)
			t.permits.nodeLost(n.domain)
		}
		w.tell(NodeChanged{Domain: n.domain, Status: c.Status.String(), Resumed: c.Resumed, Reason: c.Reason, Err: c.Err})
	} else {
		p := t.peers[number]
		e := PeerChanged{Peer: p.peer.String(), Status: c.Status.String(), Reason: c.Reason, Err: c.Err}
		switch c.Status {
		case stubs.Live:
			t.permits.opened(number, p.peer, p.stub.User())
		case stubs.Disconnected:
			t.permits.closed(number, p.peer)
		case stubs.Failed:
			p.failed, e.Failure = true, p.stub.Failure()
		}
		w.tell(e)
	}
	t.loop.tell(&engine.StubChanged{Stub: number, Status: engine.Status(c.Status), Resumed: c.Resumed, Reason: c.Reason})
}

func (t *transports) answered(a stubs.Answered) {
	for _, known := range t.loop.claims.answered(a) {
		t.loop.runtime.watchers.tell(Registered{Address: known.String(), Code: a.Code})
	}
	t.loop.tell(&engine.RegistryAnswered{Job: a.Job, Code: a.Code, Runtime: a.Runtime, Sessions: a.Sessions})
}
