package stubs

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/message"
)

// binary handles a binary message, which is a relay envelope. It must not retain b, which the reader reuses.
func (l *link) binary(b []byte) {
	if feedwire.Is(b) {
		l.node.emit(FeedPacket{Envelope: b, Report: l.report})
		return
	}
	if pacing.IsMark(b) {
		l.marked(b)
		return
	}
	if len(b) > 0 && b[0] == pacing.EchoKind {
		l.queue.answer(b[1:])
		return
	}
	e, err := frame.ReadEnvelopeUpTo(l.maxHandle(), b)
	if err != nil {
		l.complain(err.Error())
		return
	}
	switch e.Kind {
	case frame.KindName:
		runtime, err := address.Parse(e.Runtime)
		if err != nil || !runtime.IsRuntime() {
			l.complain("stubs: NAME of " + strconv.QuoteToASCII(e.Runtime) + ", which is not a runtime URL")
			return
		}
		delete(l.sources, e.Handle)
		l.senders[e.Handle] = runtime
		l.node.emit(Named{Handle: e.Handle, Runtime: runtime})
	case frame.KindForward:
		size := frame.HeadSize(e.Frame)
		if size == 0 {
			l.complain("stubs: a frame is shorter than its header says")
			return
		}
		l.node.encryption.Lock()
		f, encrypted := l.node.encryption.Receive(l.senders[e.Handle], e.Frame)
		l.node.encryption.Unlock()
		if f != nil {
			from := l.sources[e.Handle]
			l.node.emit(Frame{
				Handle: e.Handle, Head: f[:size:size], Payload: f[size:], User: from.user, Info: from.info,
				InNode: from.inNode, Encrypted: encrypted && !from.inNode,
			})
		}
	case frame.KindNotice:
		l.node.encryption.Lock()
		pass := l.node.encryption.Noticed(e.Handle, e.Reason, e.Frame)
		l.node.encryption.Unlock()
		if pass {
			l.node.emit(Noticed{Handle: e.Handle, Reason: e.Reason, Head: append([]byte(nil), e.Frame...)})
		}
	}
}

// report sends a member's position in a feed. It ignores errors, because the node repeats unreported packets.
func (l *link) report(envelope []byte) { _ = l.queue.put(websocket.MessageBinary, envelope) }

// text handles a JSON message. It must not retain b, which the reader reuses.
func (l *link) text(b []byte) {
	e, err := message.Parse(b)
	if err != nil {
		l.complain(err.Error())
		return
	}
	e.Body = append([]byte(nil), e.Body...)
	if strings.HasPrefix(e.From, "mn:") {
		l.ofNode(e)
		return
	}
	handled := false
	if e.Type == message.Response {
		handled = l.answers(e)
	}
	if !handled {
		handled = l.notifies(e)
	}
	if !handled {
		handled = l.offers(e)
	}
	if !handled {
		l.node.emit(Received{Envelope: e})
	}
}

// ofNode handles a message from the node itself: a session update, the response to an open, probe, prekey lookup or
// token refresh, or an error response.
func (l *link) ofNode(e message.Envelope) {
	if e.From == "mn:/session" && e.Type == message.Update {
		l.renewed(e.Body)
		l.peerUpdated(e.Body)
		l.permitted(e.Body)
		l.rechecked(e.Body)
		l.refresher.updated(e.Body)
	}
	if e.Type != message.Response {
		return
	}
	if e.From == "mn:/session" && (e.ID == openID || e.ID == reopenID) && !l.opened {
		l.openAnswered(e.Body)
		return
	}
	if e.From == "mn:/session" && e.ID == probeID {
		l.lookupAnswered(e.Body)
		return
	}
	if e.From == "mn:/session" && e.ID == refreshID {
		l.refresher.answered(e.Body)
		return
	}
	_, desc := answerCode(e.Body)
	l.complain(e.From + ": " + desc)
}

// maxHandle returns the highest handle that the node may define.
func (l *link) maxHandle() uint64 {
	if memnet.IsPipe(l.socket.wire.LocalAddr().Network()) { // the node is in this process
		return frame.MaxServerHandle
	}
	return frame.MaxGrantedHandle
}

// source is what the node has said about the runtime behind an incoming handle.
type source struct {
	user   string
	info   []byte
	inNode bool // it runs inside a node, as the sender of an HTTP call does
}

// peerUpdated handles what the node reports about a peer's login.
func (l *link) peerUpdated(body []byte) {
	var update struct {
		Handle          uint64
		Peer, User      string
		Info            json.RawMessage
		InNode, Revoked bool
	}
	if json.Unmarshal(body, &update) != nil {
		return
	}
	if update.Handle > 0 && update.Handle <= l.maxHandle() {
		l.sources[update.Handle] = source{update.User, update.Info, update.InNode}
	}
	if peer, err := address.Parse(update.Peer); err == nil && update.Revoked {
		l.node.emit(Revoked{Peer: peer})
	}
}

// notifies reports whether e is a status notification from a registry, and handles the notification if so.
func (l *link) notifies(e message.Envelope) bool {
	entity, ok := strings.CutSuffix(e.To, "/registration")
	if !ok || e.Type != message.Update {
		return false
	}
	from, err := address.Parse(e.From)
	if err != nil || from.Class() != address.Backend || !strings.HasPrefix(from.Host(), "registry.") {
		return false
	}
	var body struct{ Value, Resource string }
	target, err := address.Parse(entity)
	if err != nil || json.Unmarshal(e.Body, &body) != nil || body.Value != "live" && body.Value != "disconnected" {
		l.complain("stubs: malformed notification from " + e.From)
		return true
	}
	l.node.emit(Notified{Entity: target, Status: body.Value})
	return true
}

func (l *link) complain(text string) { l.node.emit(Complained{Text: text}) }

const noCode = "the response has no code"

// answerCode returns the status code and description of a response. A body without a code counts as 500.
func answerCode(body []byte) (code uint64, desc string) {
	var b struct {
		Code        uint64 `json:"code"`
		Desc        string `json:"desc"`
		Description string `json:"description"`
	}
	if json.Unmarshal(body, &b) != nil || b.Code == 0 {
		return 500, noCode
	}
	if b.Desc == "" {
		b.Desc = b.Description
	}
	return b.Code, b.Desc
}

// refusalReason returns the machine-readable reason of a refusal, or "".
func refusalReason(body []byte) string {
	var b struct{ Error string }
	if json.Unmarshal(body, &b) != nil {
		return ""
	}
	return b.Error
}

type iceServerJSON struct {
	URLs       json.RawMessage `json:"urls"`
	Username   string          `json:"username"`
	Credential string          `json:"credential"`
}

// renewed reports the ICE servers and the limits in body, if there are any.
func (l *link) renewed(body []byte) {
	if servers, ok := readServers(body); ok {
		l.node.emit(Renewed{ICEServers: servers})
	}
	l.granted(body)
}

// maxBulkRelay is the largest number that the core accepts.
const maxBulkRelay = 1<<53 - 1

// granted reports limits.bulkRelay, if body has it.
func (l *link) granted(body []byte) {
	var told struct {
		Limits struct {
			BulkRelay *uint64 `json:"bulkRelay"`
		} `json:"limits"`
	}
	if json.Unmarshal(body, &told) == nil && told.Limits.BulkRelay != nil {
		l.node.emit(Granted{BulkRelay: min(*told.Limits.BulkRelay, maxBulkRelay)})
	}
}

// readServers returns the ICE servers in body, and whether body has an iceServers list.
func readServers(body []byte) ([]ICEServer, bool) {
	var told struct {
		ICEServers []iceServerJSON `json:"iceServers"`
	}
	if json.Unmarshal(body, &told) != nil || told.ICEServers == nil {
		return nil, false
	}
	return iceServers(told.ICEServers), true
}

// maxICEServers limits how many servers a node can make its clients contact.
const maxICEServers = 16

// iceServers converts the servers from their JSON form. As in browsers, urls may be a string or a list of strings. A
// server with any other value is skipped.
func iceServers(list []iceServerJSON) []ICEServer {
	var servers []ICEServer
	for _, s := range list[:min(len(list), maxICEServers)] {
		var one string
		var many []string
		if json.Unmarshal(s.URLs, &many) != nil {
			if json.Unmarshal(s.URLs, &one) != nil {
				continue
			}
			many = []string{one}
		}
		servers = append(servers, ICEServer{URLs: many, Username: s.Username, Credential: s.Credential})
	}
	return servers
}
