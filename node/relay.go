package node

import (
	"cmp"
	"strconv"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/node/internal/upload"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/message"
)

// A relay forwards the session frames of one client. Only the socket's reader goroutine uses it.
type relay struct {
	client    *client
	names     []*route // indexed by handle
	unknown   int      // how many runtimes the client has named that had no route
	grant     handleGrant
	upload    upload.Meter
	errors    int       // invalid binary messages so far
	explained time.Time // when the client was last told why a frame was refused
}

func newRelay(c *client) relay { return relay{client: c} }

// release frees the handles and the upload allowance of a socket that has ended.
func (r *relay) release() {
	n := r.client.node
	n.uploads.Release(n.config.Budget, &r.upload)
	for handle := range r.names {
		r.undefine(uint64(handle))
	}
}

func (r *relay) defined(handle uint64) bool {
	return handle < uint64(len(r.names)) && r.names[handle] != nil
}

// undefine frees a handle, if it is defined.
func (r *relay) undefine(handle uint64) {
	if !r.defined(handle) {
		return
	}
	n := r.client.node
	n.config.Budget.Release(budget.Clients, handleCost)
	n.routes.leave(r.names[handle], r.client, handle)
	r.names[handle] = nil
}

// envelope handles a binary message (docs/internals/protocol.md, Relay envelope).
func (r *relay) envelope(b []byte) {
	e, err := frame.ReadEnvelopeUpTo(frame.MaxServerHandle, b)
	switch {
	case r.client.session.Load() == nil:
		r.badEnvelope("no runtime is open on this socket")
	case !r.client.usesFrames:
		r.badEnvelope("frames need the subprotocol " + Subprotocol)
	case feedwire.Is(b):
		r.report(b)
	case pacing.IsMark(b):
		r.mark(b)
	case len(b) > 0 && b[0] == pacing.EchoKind:
		r.client.progress.pong(b[1:])
	case err != nil:
		r.badEnvelope(err.Error())
	case e.Kind == frame.KindName && e.Runtime == "" && r.client.socket.inProcess():
		r.undefine(e.Handle)
	case e.Kind == frame.KindName:
		r.name(e.Handle, e.Runtime)
	case e.Kind == frame.KindForward:
		r.forward(e.Handle, e.Frame)
	default:
		r.badEnvelope("only the node may send a NOTICE")
	}
}

// report handles a FEED envelope, in which a member of a room reports its position.
func (r *relay) report(envelope []byte) {
	err := r.client.node.feeds.Report(r.client.url(), envelope)
	if err != nil {
		r.badEnvelope(err.Error())
	}
}

// mark handles a MARK envelope, with which a client measures its uplink.
func (r *relay) mark(envelope []byte) {
	err := r.client.progress.echo(envelope)
	if err != nil {
		r.badEnvelope(err.Error())
	}
}

// name handles a NAME envelope, which binds a handle to a runtime. It closes the socket if the budget refuses.
func (r *relay) name(handle uint64, url string) {
	c := r.client
	if handle > r.maxHandle() {
		r.badEnvelope("frame: NAME: handle is not in 1.." + strconv.FormatUint(r.maxHandle(), 10))
		return
	}
	runtime, err := address.Parse(url)
	if err != nil {
		r.badEnvelope("NAME: " + err.Error())
		return
	}
	if !runtime.IsRuntime() {
		r.badEnvelope("NAME: expected a runtime URL")
		return
	}
	if r.defined(handle) && r.names[handle].url == runtime {
		return
	}
	if err := r.reserve(runtime); err != nil {
		c.socket.closeWith(websocket.StatusTryAgainLater, err.Error())
		return
	}
	for uint64(len(r.names)) <= handle {
		r.names = append(r.names, nil)
	}
	if handle > frame.MaxHandle {
		c.out.allowSenders(min(2*len(r.names), int(r.maxHandle()))) // with room for those that have left
	}
	r.undefine(handle)
	r.names[handle] = c.node.routes.use(runtime, c, handle)
	r.reviewGrant(r.names[handle])
}

// An admitted client gets handles even from a full node, because a refusal would close its socket. That ends once it
// has named many unknown runtimes, each of which costs a route, or idle state has taken most of the share for traffic.
const (
	maxUnknown      = 64
	mostIdlePercent = 90
)

// reserve charges a handle for a runtime to the budget. A new client is admitted with its first one.
func (r *relay) reserve(runtime address.Address) error {
	c := r.client
	memory := c.node.config.Budget
	if known, _, _ := c.node.routes.locate(runtime); known == nil {
		r.unknown++
	}
	admitted := len(r.names) > 0 || c.returning.Load()
	affordable := r.unknown <= maxUnknown && memory.IdleState() < memory.Limit()/100*mostIdlePercent
	if c.internal.Load() || admitted && affordable {
		memory.Charge(budget.Clients, handleCost)
		return nil
	}
	return memory.Reserve(budget.Clients, handleCost, r.unknown*routeOverhead)
}

// forward relays a session frame without reading its payload, or responds with a NOTICE. It does not take
// routeTable.mu.
func (r *relay) forward(handle uint64, f []byte) {
	if !r.defined(handle) {
		r.badEnvelope("FORWARD: no NAME for this handle")
		return
	}
	counters := &r.client.node.counters
	reason := r.send(r.names[handle], f)
	if reason != 0 {
		r.client.notice(r.names[handle], handle, reason, f)
	}
	if isRefusal(reason) {
		counters.refusedFrames.Add(1)
		return
	}
	counters.frames.Add(1)
	counters.frameBytes.Add(uint64(len(f)))
}

// send queues a frame for a peer. It returns the reason for a NOTICE, or 0.
func (r *relay) send(to *route, f []byte) (reason byte) {
	c := r.client
	if len(f) > c.node.config.Limits.Frame {
		return frame.NoticeTooBig
	}
	if peer := to.client.Load(); peer != nil {
		reason = r.admitFrame(to, peer.usesFrames, peer.internal.Load(), f)
		if reason != 0 {
			return reason
		}
		result := peer.socket.sendFrame(c, f)
		if result == overBudget {
			r.explainRefusedFrame(refusal.OverLimit(503, errMemory))
		}
		return noticeFor(result)
	}
	remote := to.remote.Load()
	if !remote.connected() {
		return frame.NoticeNoRuntime
	}
	reason = r.admitFrame(to, remote.Sessions, remote.Internal, f)
	if reason != 0 {
		return reason
	}
	return c.node.forwarder.sendFrame(c, remote, f)
}

// admitFrame applies the messaging rules, the encryption check and the sender's limits to a frame. sessions and
// internal describe the receiver, like the fields of client. It returns the reason for a NOTICE, or 0.
func (r *relay) admitFrame(to *route, sessions, internal bool, f []byte) (reason byte) {
	c := r.client
	switch {
	case to.changesUser(), internal && c.session.Load().route.changesUser():
		return frame.NoticeFull
	case !c.mayMessage(to):
		r.explainRefusedFrame(errMayNotMessage)
		return frame.NoticeForbidden
	case !sessions:
		return frame.NoticeNoSessions
	}
	reason = r.checkEncryption(to, f)
	if reason != 0 {
		return reason
	}
	var admitted bool
	if internal { // the queue service applies the limits to each send itself
		admitted = c.node.uploads.Admit(c.node.config.Budget, &r.upload, f)
	} else {
		admitted = r.allowFrame(f)
	}
	if !admitted {
		return frame.NoticeFull
	}
	return 0
}

func noticeFor(result queueResult) (reason byte) {
	switch result {
	case taken:
		return 0
	case surplus:
		return frame.NoticeQueued
	case ended:
		return frame.NoticeNoRuntime
	}
	return frame.NoticeFull
}

// isRefusal reports whether the reason for a NOTICE, or 0, means that the frame was dropped.
func isRefusal(reason byte) bool { return reason != 0 && reason != frame.NoticeQueued }

// notice sends the client a NOTICE about its frame f. A client without marks would take any NOTICE for a refusal.
func (c *client) notice(about *route, handle uint64, reason byte, f []byte) {
	if isRefusal(reason) || c.progress.knowsPacing() {
		c.out.notice(about, handle, reason, f)
	}
}

// badEnvelope responds to an invalid binary message, and closes the socket after Limits.Errors of them.
func (r *relay) badEnvelope(desc string) {
	r.refuse(refusal.New(400, desc))
	r.errors++
	if r.errors >= r.client.node.config.Limits.Errors {
		r.client.socket.closeWith(closeViolation, "too many errors")
	}
}

func (r *relay) refuse(cause *refusal.Error) {
	r.client.answerStatus(&message.Envelope{From: cmp.Or(r.client.url(), clientURL), To: framesURL}, cause)
}

const (
	maxFreeFrame      = 256  // frames without payload up to this size bypass the rate limits, so acknowledgements pass
	requestsPerSecond = 1000 // rate and burst of requests.pace
)

// allowFrame applies the sender's rate limits to a session frame. It reads only the header, to count the messages that
// begin in the frame. The trailer of an encrypted frame is not counted.
func (r *relay) allowFrame(f []byte) bool {
	login := r.client.login.Load()
	if login == nil || !login.RateLimited() {
		return true
	}
	messages := 1
	size := len(f)
	if header, payload, err := frame.ReadRelayed(f); err == nil {
		size = frame.HeadSize(f) + payload
		if payload == 0 && size <= maxFreeFrame {
			return true
		}
		messages = 0
		for _, chunk := range header.Chunks {
			if chunk.Flags&frame.Begin != 0 {
				messages++
			}
		}
	}
	err := login.AllowN(messages, size)
	if err != nil {
		r.explainRefusedFrame(refusal.OverLimit(429, err))
	}
	return err == nil
}

// explainRefusedFrame tells the client which limit or rule refused a frame, because a NOTICE cannot carry that. It
// sends at most one explanation a second.
func (r *relay) explainRefusedFrame(cause *refusal.Error) {
	if time.Since(r.explained) >= time.Second {
		r.explained = time.Now()
		r.refuse(cause)
	}
}

// checkEncryption returns the reason for a NOTICE if a frame is encrypted for a peer without a prekey, or is plaintext
// although both runtimes have one. The node checks this because a peer that restarted with a release without encryption
// cannot report the mismatch itself.
func (r *relay) checkEncryption(to *route, f []byte) (reason byte) {
	if !r.client.encrypts() {
		return 0
	}
	switch prekey, connected := to.prekey(); {
	case !connected:
		return frame.NoticeNoRuntime
	case prekey == "" && frame.Encrypted(f):
		return frame.NoticeNotEncrypted
	case prekey != "" && !frame.Encrypted(f):
		return frame.NoticeResend
	}
	return 0
}
