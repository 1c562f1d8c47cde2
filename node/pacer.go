package node

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/node/internal/fairqueue"
)

// A pacer keeps the bytes in flight to one client within its link's budget, and decides which held message goes next
// (docs/internals/protocol.md, Slow links). Its marks are WebSocket pings, which every client answers. The lock of its
// sendBuffer guards it.
type pacer struct {
	meter     pacing.Meter
	held      fairqueue.Queue[flow, outgoing]
	heldFeeds int // how many feeds have packets in held
	repeats   repeatFilter
	now       time.Time // as of the latest call of admit or advance
	overdraft int       // see maxOverdraft
	disabled  bool

	wantsMark   bool  // a mark is due whatever the meter says
	announces   bool  // the client asked for a sizeNotice before each message that takes long
	probeOffset int64 // the bytes that were sent before the client's latest probe came
}

func newPacer() pacer { return pacer{meter: pacing.NewMeter()} }

// heldOverhead estimates the memory of a held message beyond its payload.
const heldOverhead = 160

func heldCost(o *outgoing) int { return heldOverhead + len(o.data) }

// disable makes the pacer admit everything from now on.
func (p *pacer) disable() { p.disabled = true }

func (p *pacer) active() bool  { return p.meter.Enforced() && !p.disabled }
func (p *pacer) hasRoom() bool { return !p.active() || !p.meter.Full() }
func (p *pacer) holding() bool { return p.held.Len() > 0 }

func (p *pacer) advance() {
	p.now = time.Now()
	p.meter.Advance(p.now)
}

// admit reports whether a new message may go at once.
func (p *pacer) admit(o *outgoing) bool {
	if !p.active() {
		return true
	}
	p.advance()
	if !p.holding() && p.hasRoom() {
		return true
	}
	if p.held.Has(o.flow) || p.overdraft+len(o.data) > maxOverdraft {
		return false
	}
	p.overdraft += len(o.data)
	return true
}

// maxOverdraft is how many bytes of quiet flows may exceed the budget between two echoes. They would otherwise wait for
// up to a round trip, and acknowledgements among them would slow the other direction.
const maxOverdraft = 1 << 10

// hold keeps a copy of a message.
func (p *pacer) hold(o *outgoing) {
	held := outgoing{flow: o.flow, kind: o.kind, data: bytes.Clone(o.data), isFrame: o.isFrame, user: o.user}
	if o.isFrame {
		held.span = p.repeats.hold(o.flow.peer, o.data)
	}
	cost := len(o.data)
	if o.flow.feed != 0 {
		if !p.held.Has(o.flow) {
			p.heldFeeds++
		}
		cost *= p.heldFeeds // all feeds together get the share of one peer, whose lanes have one as well
	}
	p.held.Push(o.flow, cost, held)
	if held.span != nil && len(o.data) <= maxSmallFrame {
		p.held.Hurry(o.flow)
	}
}

// maxSmallFrame is the size up to which a frame with chunks counts as a small message that somebody waits for.
const maxSmallFrame = 600

// minSurplus is the least backlog of a sender that counts as too long. Two small frames keep a slow link busy.
const minSurplus = 2 << 10

// isSurplus reports whether a frame would wait long behind the same sender's frames. Those keep their order, so all
// lanes of that sender wait, and it must be told to send less.
func (p *pacer) isSurplus(o *outgoing) bool {
	large := o.isFrame && len(o.data) > maxSmallFrame
	return large && p.meter.Congested(p.now) && p.held.Backlog(o.flow) > max(p.meter.Progress().Rate/4, minSurplus)
}

// next removes and returns the held message whose turn it is.
func (p *pacer) next() outgoing {
	o := p.held.Pop()
	if o.flow.feed != 0 && !p.held.Has(o.flow) {
		p.heldFeeds--
	}
	return o
}

// sent counts the records of a message.
func (p *pacer) sent(o *outgoing, size int) {
	if !p.active() {
		return
	}
	p.meter.Sent(size)
	span := o.span
	if span == nil && o.isFrame && p.takesLong(len(o.data)) {
		span = p.repeats.hold(o.flow.peer, o.data)
	}
	span.sent(p.meter.Offset())
}

// isRepeat reports whether the link is full, and a frame only repeats chunks that are still on their way.
func (p *pacer) isRepeat(from *route, f []byte) bool {
	return !p.hasRoom() && p.repeats.covers(from, f)
}

// growth returns by how much the send buffer's limits may grow.
func (p *pacer) growth() int { return max(p.meter.Progress().Budget-pacing.FirstBudget, 0) }

// start asks for the first mark, whose echo times the round trip and turns pacing on.
func (p *pacer) start() { p.wantsMark = true }

func (p *pacer) markDue() bool { return !p.disabled && (p.wantsMark || p.meter.MarkDue(p.now)) }

// mark returns the payload of the next ping.
func (p *pacer) mark() []byte {
	p.wantsMark = false
	return binary.BigEndian.AppendUint64(nil, p.meter.Mark(time.Now()))
}

// echoed handles the payload of a pong.
func (p *pacer) echoed(payload []byte) {
	if len(payload) != pacing.PingSize || p.disabled {
		return
	}
	p.now = time.Now()
	p.overdraft = 0
	p.meter.Echoed(p.now, binary.BigEndian.Uint64(payload))
	p.repeats.arrived(p.meter.Arrived())
}

// maxEchoWait exceeds what the slowest link needs for its budget and the largest frame.
const maxEchoWait = 12 * time.Second

func (p *pacer) stalled() bool { return p.meter.Waited(p.now) > maxEchoWait }

// uploading records that the client's uplink is moving a backlog.
func (p *pacer) uploading() { p.meter.Moved(time.Now()) }

func (p *pacer) progress() pacing.Progress {
	if !p.active() {
		return pacing.Unlimited
	}
	return p.meter.Progress()
}

// probed records that the client doubts its socket.
func (p *pacer) probed() {
	p.advance()
	p.probeOffset = p.meter.Offset()
	p.wantsMark = p.meter.Unmarked()
}

// aheadOfProbe returns how many bytes must still arrive before the answer to the latest probe can.
func (p *pacer) aheadOfProbe() int { return int(max(p.probeOffset-p.meter.Arrived(), 0)) }

const (
	// announceAbove is the size above which a JSON message gets a sizeNotice on any link.
	announceAbove = 16 << 10
	// longTransfer is the transfer time from which a client could mistake a message for a dead connection.
	longTransfer = 750 * time.Millisecond
	// announcedRate is the rate, in bytes per second, at which clients wait for an announced size.
	announcedRate = 24_000
)

func (p *pacer) enableSizeNotices() { p.announces = true }

func (p *pacer) takesLong(size int) bool {
	return size > p.progress().Rate/1000*int(longTransfer.Milliseconds())
}

// announce returns the sizeNotice that must precede a message, or nil.
func (p *pacer) announce(o *outgoing) []byte {
	if !p.announces {
		return nil
	}
	size := len(o.data)
	large := p.takesLong(size) || o.kind == websocket.MessageText && size > announceAbove
	if !large {
		return nil
	}
	return sizeNotice(announcedSize(size, p.progress().Rate))
}

// announcedSize returns the size for which a client waits as long as a message takes at a rate.
func announcedSize(size, rate int) int { return max(size, int(int64(size)*announcedRate/int64(rate))) }

const sizeNoticeStart = `{"id":0,"type":"update","from":"` + sessionURL + `","to":"` + clientURL + `","body":{"next":`

// sizeNotice returns the update that announces a large message. Browsers expose nothing of a message until it is
// complete.
func sizeNotice(size int) []byte { return fmt.Appendf(nil, "%s%d}}", sizeNoticeStart, size) }

func isSizeNotice(text []byte) bool { return bytes.HasPrefix(text, []byte(sizeNoticeStart)) }
