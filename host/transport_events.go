package host

import (
	"cmp"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/internal/icecheck"
	"github.com/hyroute/hyroute/p2p"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/stubs"
)

// withoutUsers wraps the event sink for the node of another domain, and removes that node's claims about logins. The
// users of that node are not users of this runtime's domain, and the node may revoke only runtimes of its own domain.
// It has none of this runtime's rooms either, so its feeds and notices are dropped.
func withoutUsers(domain string, sink func(stubs.Event)) func(stubs.Event) {
	return func(event stubs.Event) {
		switch e := event.(type) {
		case stubs.LoggedIn, stubs.FeedPacket, stubs.Recheck:
		case stubs.Revoked:
			if e.Peer.Domain() == domain {
				sink(e)
			}
		case stubs.Frame:
			e.User = ""
			e.Info = nil
			sink(e)
		case stubs.Received:
			e.Envelope.User = ""
			e.Envelope.Info = ""
			sink(e)
		case stubs.Permitted:
			e.Info = ""
			sink(e)
		default:
			sink(e)
		}
	}
}

// signalInput is an incoming WebRTC signalling message, or the error for which one was dropped.
type signalInput struct {
	signal p2p.Incoming
	err    error
}

func (in signalInput) apply(l *loop) {
	s := in.signal
	switch {
	case in.err != nil:
		l.reportProblem(in.err.Error())
	case s.ForMachine():
		l.tell(&engine.SignalReceived{Peer: s.Peer, Kind: s.Kind, Attempt: s.Attempt})
	case s.Kind == "list":
		l.tell(&engine.PeerListed{Peer: s.Peer, Addresses: s.Addresses})
	}
}

// frameInput is an incoming session frame.
type frameInput struct {
	event      engine.FrameReceived
	payload    payload
	generation uint8
}

func (in *frameInput) apply(l *loop) {
	if l.transports.stub(in.event.Stub) != nil && in.generation == l.generation { // the stub is still open
		in.payload.peer = l.transports.senderOf(&in.event)
		in.event.Frame = l.deliveries.addFrame(in.payload)
		l.tell(&in.event)
	}
}

// stubInput is a transport event that has no input type of its own.
type stubInput struct {
	stub       uint64
	event      stubs.Event
	generation uint8
}

func (in stubInput) apply(l *loop) { l.transports.handle(in) }

// handle passes a transport event to the core, or to the part of the loop that deals with it.
func (t *transports) handle(in stubInput) {
	if t.stub(in.stub) == nil || in.generation != t.loop.generation {
		return // the stub was closed after it reported the event
	}
	switch e := in.event.(type) {
	case stubs.Blocked:
		t.loop.tell(&engine.StubBlocked{Stub: in.stub})
	case stubs.Writable:
		t.loop.tell(&engine.StubWritable{Stub: in.stub})
	case stubs.Parallel:
		t.loop.tell(&engine.StubParallel{Stub: in.stub, Parallel: e.Active, Trying: e.Trying})
	case stubs.Changed:
		t.changed(in.stub, e)
	case stubs.Named:
		t.nodes[in.stub].runtimes[e.Handle] = e.Runtime.String()
		t.loop.tell(&engine.HandleNamed{Stub: in.stub, Handle: e.Handle, Runtime: e.Runtime})
	case stubs.Noticed:
		notice := &engine.NoticeReceived{Stub: in.stub, Handle: e.Handle, Reason: uint64(e.Reason), Head: e.Head}
		if e.Reason == frame.NoticeForbidden {
			t.loop.outbox.forbid(notice)
		} else {
			t.loop.tell(notice)
		}
	case stubs.Answered:
		t.answered(e)
	case stubs.Notified:
		t.loop.tell(&engine.RegistrationNotified{Address: e.Entity, Status: e.Status})
		if t.loop.endpoints.get(e.Entity.Join("registration")) != nil {
			t.loop.deliveries.receivePlain(in.stub, registrationNotice(e))
		}
	case stubs.Received:
		t.loop.deliveries.receivePlain(in.stub, e.Envelope)
	case stubs.LoggedIn:
		t.loop.deliveries.loggedIn(e)
		if err := t.loop.runtime.owner.IdentifyBy(cmp.Or(e.Claim, "sub")); err != nil {
			t.loop.reportProblem("cannot store the user: " + err.Error())
		}
	case stubs.OpenSent:
		t.loop.tell(&engine.OpenSent{Stub: in.stub, Resuming: e.Resuming})
	case stubs.OpenRefused:
		t.loop.tell(&engine.OpenRefused{Stub: in.stub})
	case stubs.Opened:
		t.loop.runtime.setLink(t.nodes[in.stub].domain, linkState{open: true})
		t.useICEServers(in.stub, e.ICEServers)
	case stubs.Renewed:
		t.useICEServers(in.stub, e.ICEServers)
	case stubs.Granted:
		t.loop.tell(&engine.RelayGranted{Stub: in.stub, Rate: e.BulkRelay})
	case stubs.Permitted:
		t.permits.confirmed(t.nodes[in.stub].domain, e)
	case stubs.Recheck:
		t.loop.runtime.layers.port.changed(layer.Recheck)
	case stubs.Complained:
		t.loop.reportProblem(e.Text)
	}
}

// sink returns the function that receives the events of the stub with this number, outside the loop. The function
// blocks only for frames and messages from other programs, when the inbox is full, which gives back-pressure. For those
// events it may also run the loop.
func (t *transports) sink(number uint64) func(stubs.Event) {
	inbox := t.loop.runtime.inbox
	peers := t.p2p
	generation := t.loop.generation
	return func(event stubs.Event) {
		switch e := event.(type) {
		case stubs.Frame:
			in := &frameInput{event: engine.FrameReceived{
				Stub: number, Handle: e.Handle, Head: e.Head, Size: len(e.Payload), User: e.User, Internal: e.InNode,
			}}
			sender := origin{user: e.User, info: e.Info}
			sender.encrypted = e.Encrypted || e.Handle == 0 // handle 0 is a direct path (DTLS)
			in.payload = payload{e.Payload, sender}
			in.generation = generation
			if inbox.putReceived(in, len(e.Head)+len(e.Payload)+64) {
				t.loop.runHere()
			}
		case stubs.Received:
			if peers.IsSignal(e.Envelope) {
				// Signature verification is slow and needs no state of the loop, so it runs here.
				in, err := peers.Receive(e.Envelope)
				inbox.put(signalInput{in, err})
				return
			}
			if inbox.putReceived(stubInput{number, e, generation}, len(e.Envelope.Body)+256) {
				t.loop.runHere()
			}
		case stubs.FeedPacket:
			t.loop.runtime.layers.port.feeds.receive(e)
		case stubs.Datagram:
			t.loop.runtime.layers.receiveDatagram(e)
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
		return n.runtimes[frame.Handle]
	}
	return t.peers[frame.Stub].peer.String()
}

// useICEServers applies the ICE servers that a node advertises, unless Options.ICEServers is set. Only the runtime's
// own node is trusted with this, because STUN and TURN servers learn the runtime's IP addresses.
func (t *transports) useICEServers(stub uint64, servers []ICEServer) {
	if t.nodes[stub].domain == t.loop.runtime.domain && t.loop.runtime.options.ICEServers == nil {
		t.p2p.SetICEServers(servers)
		t.hasICE = len(servers) > 0
		t.reportICEServers(servers)
	}
}

// reportICEServers passes the servers to the command that checks them.
func (t *transports) reportICEServers(servers []ICEServer) {
	receive := t.loop.runtime.options.Internal.ReceiveICE
	if receive == nil {
		return
	}
	var list []icecheck.Server
	for _, server := range servers {
		list = append(list, icecheck.Server(server))
	}
	receive(list)
}

// changed handles a status change of a node or peer stub, and reports the change to the application and the core.
func (t *transports) changed(number uint64, c stubs.Changed) {
	w := &t.loop.runtime.watchers
	if n := t.nodes[number]; n != nil {
		if n.domain == t.loop.runtime.domain && t.loop.guess.active {
			handled := t.loop.checkGuess(c)
			if handled {
				return
			}
		}
		switch c.Status {
		case stubs.InProgress:
			if n.attempted {
				t.loop.runtime.dropLink(n.domain)
			}
			n.attempted = true
		case stubs.Live:
			t.permits.nodeConnected(n.domain)
			t.loop.runtime.setLink(n.domain, linkState{open: c.Resumed})
			if !c.Resumed && n.domain == t.loop.runtime.domain && t.loop.runtime.options.ICEServers == nil {
				t.p2p.ExpectICEServers() // a restarted node rejects the old TURN credentials
			}
		case stubs.Disconnected, stubs.Failed:
			t.loop.runtime.setLink(n.domain, linkLost(t.loop.runtime.nodeURL(n.domain), c))
		}
		if c.Status != stubs.Live {
			t.loop.claims.lost(number)
			t.permits.nodeLost(n.domain)
		}
		w.notify(NodeChanged{
			Domain: n.domain, Status: c.Status.String(), Resumed: c.Resumed, Reason: c.Reason, Err: c.Err,
		})
	} else {
		p := t.peers[number]
		p.status = c.Status
		e := PeerChanged{Peer: p.peer.String(), Status: c.Status.String(), Reason: c.Reason, Err: c.Err}
		switch c.Status {
		case stubs.Live:
			t.permits.opened(number, p.peer, p.stub)
			t.loop.runtime.layers.port.livePeers.Store(e.Peer, p.stub)
		case stubs.Disconnected:
			t.peerClosed(number, p)
		case stubs.Failed:
			e.Failure = p.stub.Failure()
		}
		w.notify(e)
	}
	t.loop.tell(&engine.StubChanged{
		Stub: number, Status: engine.Status(c.Status), Resumed: c.Resumed, Reason: c.Reason,
	})
}

func (t *transports) answered(a stubs.Answered) {
	for _, known := range t.loop.claims.answered(a) {
		t.loop.runtime.watchers.notify(Registered{Address: known.String(), Code: a.Code})
		if t.loop.claims.beganToWait(known) {
			t.loop.runtime.watchers.warnVisibly("waiting for the name " + known.String() +
				": it is in use by another runtime, or by one that exited without Close in the last 10 s")
		}
	}
	t.loop.tell(&engine.RegistryAnswered{Job: a.Job, Code: a.Code, Runtime: a.Runtime, Sessions: a.Sessions})
}
