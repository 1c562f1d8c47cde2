package wire

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
)

// The packed form is the binary equivalent of the text form. Events and effects that occur for every message have their
// own record kinds, and all others are embedded as text lines. wasm/ABI.md specifies the records.

// The kinds of records.
const (
	recordLine   = 1 // length, the line of any event or effect
	recordDefine = 2 // handle, length, address: binds the handle to the address

	recordPosted    = 3 // msg, from, to, size, options, then the options' values
	recordFrame     = 4 // stub, handle, frame, size, length of head, head
	recordTaken     = 5 // first delivery, count: acknowledged by the application in that order
	recordAnswered  = 6 // msg
	recordTime      = 7
	recordBlocked   = 8  // stub
	recordWritable  = 9  // stub
	recordUserFrame = 10 // as recordFrame, then length of user, user
	recordAutomatic = 11 // as recordTaken, but acknowledged by the host itself
	recordNodeFrame = 12 // as recordUserFrame, but from a runtime inside a node

	recordTransmit  = 16 // stub, handle, pad, length of head, head, part count, (msg, offset, length) each
	recordHold      = 17 // session, first number, frame, offset, count, each length: contiguous chunks
	recordDrop      = 18 // session, first, last
	recordDeliver   = 19 // delivery, session, first, last, path, from, to
	recordDelivers  = 20 // first delivery, session (0: local), first number, count, path, from, to
	recordDelivered = 21 // first msg, count: each is settled as delivered, and released
	recordRelease   = 22 // msg
	recordWake      = 23 // at
	recordForward   = 24 // stub, first msg, count: each is forwarded, settled as taken, and released
)

// The option bits of recordPosted. The comments give each option's value.
const (
	optionWish      = 1 << iota // "never"; no bytes follow
	optionPlain                 // true; no bytes follow
	optionDeadline              // number
	optionAnswer                // number
	optionLane                  // length, text
	optionResponse              // true; no bytes follow
	optionLazy                  // true; no bytes follow
	optionSliding               // true; no bytes follow
	optionAutomatic             // true; no bytes follow
	allOptions      = 1<<iota - 1
)

// flagReset, as the first byte of a frame, tells both sides to discard all handles first.
const flagReset = 1

// MaxHandles is one above the highest handle.
const MaxHandles = 1 << 17

// packed is one more than the highest handle that a Packer assigns. After that handle, it reuses handles from 1.
const packerHandles = 1024

// maxRun is the maximum number of consecutive messages, chunks or deliveries that one record describes.
const maxRun = 1 << 16

var paths = [...]string{"local", "relay", "direct"}

// A Packer writes the packed form for one direction. It replaces addresses with numeric handles, so one Unpacker must
// read all of its output, in order. The zero value is ready to use.
type Packer struct {
	handles map[address.Address]uint64
	named   []address.Address // indexed by handle
	next    uint64
	recent  [4]handleEntry // recently used handles, checked before the map
	turn    uint           // the entry of recent to replace next
	text    []byte
}

// Forget discards all handles.
func (p *Packer) Forget() {
	p.handles = nil
	p.named = nil
	p.next = 0
	clear(p.recent[:])
}

// handle returns the handle of a, and first appends its definition if it has none. The zero Address has handle 0.
//
//go:noinline
func (p *Packer) handle(b []byte, a address.Address) ([]byte, uint64) {
	if a.IsZero() {
		return b, 0
	}
	for i := range p.recent {
		if x := &p.recent[i]; x.address == a {
			return b, x.handle
		}
	}
	h, ok := p.handles[a]
	if !ok {
		b, h = p.define(b, a)
	}
	p.recent[p.turn] = handleEntry{a, h}
	p.turn = (p.turn + 1) % uint(len(p.recent))
	return b, h
}

func (p *Packer) define(b []byte, a address.Address) ([]byte, uint64) {
	if p.handles == nil {
		p.handles = map[address.Address]uint64{}
		p.named = make([]address.Address, 1, 8)
	}
	p.next = p.next%(packerHandles-1) + 1
	h := p.next
	if h < uint64(len(p.named)) {
		delete(p.handles, p.named[h])
		p.named[h] = a
		clear(p.recent[:])
	} else {
		p.named = append(p.named, a)
	}
	p.handles[a] = h
	s := a.String()
	b = putNumbers(b, recordDefine, h, uint64(len(s)))
	return append(b, s...), h
}

// pair returns the handles of two addresses. If the recipient's definition takes over the sender's handle, pair defines
// the sender again.
func (p *Packer) pair(b []byte, from, to address.Address) (_ []byte, f, t uint64) {
	b, f = p.handle(b, from)
	size := len(b)
	b, t = p.handle(b, to)
	if len(b) > size {
		b, f = p.handle(b, from)
	}
	return b, f, t
}

// putNumbers appends numbers as unsigned LEB128 varints.
//
//go:noinline
func putNumbers(b []byte, numbers ...uint64) []byte {
	for _, v := range numbers {
		for v > 0x7f {
			b = append(b, byte(v)|0x80)
			v >>= 7
		}
		b = append(b, byte(v))
	}
	return b
}

func (p *Packer) line(b []byte) []byte {
	return append(putNumbers(b, recordLine, uint64(len(p.text))), p.text...)
}

// AppendFrame appends an input frame: the time, then the events. If anew is set, both sides first discard all handles.
func (p *Packer) AppendFrame(b []byte, anew bool, now engine.Instant, events ...engine.Event) []byte {
	flags := uint64(0)
	if anew {
		p.Forget()
		flags = flagReset
	}
	b = putNumbers(b, flags, uint64(now))
	for i := 0; i < len(events); i++ {
		switch e := events[i].(type) {
		case *engine.MessagePosted:
			b = p.posted(b, e)
		case *engine.FrameReceived:
			b = appendReceived(b, e)
		case *engine.DeliveryTaken:
			n := 1
			for ; n < maxRun && i+n < len(events); n++ {
				next, ok := events[i+n].(*engine.DeliveryTaken)
				if !ok || next.Delivery != e.Delivery+uint64(n) || next.Automatic != e.Automatic {
					break
				}
			}
			kind := uint64(recordTaken)
			if e.Automatic {
				kind = recordAutomatic
			}
			b = putNumbers(b, kind, e.Delivery, uint64(n))
			i += n - 1
		case *engine.AnswerReceived:
			if e.More {
				p.text = AppendEvent(p.text[:0], e)
				b = p.line(b)
				break
			}
			b = putNumbers(b, recordAnswered, e.Msg)
		case *engine.TimePassed:
			b = append(b, recordTime)
		case *engine.StubBlocked:
			b = putNumbers(b, recordBlocked, e.Stub)
		case *engine.StubWritable:
			b = putNumbers(b, recordWritable, e.Stub)
		default:
			p.text = AppendEvent(p.text[:0], e)
			b = p.line(b)
		}
	}
	return b
}

func appendReceived(b []byte, e *engine.FrameReceived) []byte {
	kind := uint64(recordFrame)
	if e.Internal {
		kind = recordNodeFrame
	} else if e.User != "" {
		kind = recordUserFrame
	}
	b = append(putNumbers(b, kind, e.Stub, e.Handle, e.Frame, uint64(e.Size), uint64(len(e.Head))), e.Head...)
	if kind != recordFrame {
		b = append(putNumbers(b, uint64(len(e.User))), e.User...)
	}
	return b
}

func (p *Packer) posted(b []byte, e *engine.MessagePosted) []byte {
	b, from, to := p.pair(b, e.From, e.To)
	given := uint64(0)
	set := [...]bool{
		e.Wish == engine.WishNever, e.Plain, e.Deadline != 0, e.Answer != 0, e.Lane != "", e.Response, e.Lazy,
		e.Sliding, e.Automatic,
	}
	for i, is := range set {
		if is {
			given |= 1 << i
		}
	}
	b = putNumbers(b, recordPosted, e.Msg, from, to, uint64(e.Size), given)
	if e.Deadline != 0 {
		b = putNumbers(b, e.Deadline)
	}
	if e.Answer != 0 {
		b = putNumbers(b, e.Answer)
	}
	if e.Lane != "" {
		b = append(putNumbers(b, uint64(len(e.Lane))), e.Lane...)
	}
	return b
}

// AppendEffects appends effects, and merges consecutive ones into one record where possible.
func (p *Packer) AppendEffects(b []byte, effects []engine.Effect) []byte {
	for i := 0; i < len(effects); i++ {
		n := 1
		switch e := effects[i].(type) {
		case *engine.Transmit:
			b = p.transmit(b, e)
		case *engine.Hold:
			b, n = appendHolds(b, e, effects[i:])
		case *engine.Drop:
			b = putNumbers(b, recordDrop, e.Session, e.First, e.Last)
		case *engine.Deliver:
			b, n = p.delivers(b, e, effects[i:])
		case *engine.Settle:
			n = countDelivered(e, effects[i:])
			if n > 0 {
				b = putNumbers(b, recordDelivered, e.Msg, uint64(n))
				n *= 2
			} else {
				p.text = AppendEffect(p.text[:0], e)
				n = 1
				b = p.line(b)
			}
		case *engine.Forward:
			n = countForwarded(e, effects[i:])
			if n > 0 {
				b = putNumbers(b, recordForward, e.Stub, e.Msg, uint64(n))
				n *= 3
			} else {
				p.text = AppendEffect(p.text[:0], e)
				n = 1
				b = p.line(b)
			}
		case *engine.Release:
			b = putNumbers(b, recordRelease, e.Msg)
		case *engine.Wake:
			b = putNumbers(b, recordWake, min(uint64(e.At), MaxNumber))
		default:
			p.text = AppendEffect(p.text[:0], e)
			b = p.line(b)
		}
		i += n - 1
	}
	return b
}

func (p *Packer) transmit(b []byte, e *engine.Transmit) []byte {
	b = putNumbers(b, recordTransmit, e.Stub, e.Handle, uint64(e.Pad), uint64(len(e.Head)))
	b = putNumbers(append(b, e.Head...), uint64(len(e.Parts)))
	for i := range e.Parts {
		x := &e.Parts[i]
		b = putNumbers(b, x.Msg, uint64(x.Offset), uint64(x.Length))
	}
	return b
}

// appendHolds appends one record for the leading Hold effects that cover contiguous chunks of one frame. It returns how
// many effects the record covers.
func appendHolds(b []byte, first *engine.Hold, effects []engine.Effect) ([]byte, int) {
	n := 1
	offset := first.Offset + first.Length
	for ; n < len(effects) && n < maxRun; n++ {
		e, ok := effects[n].(*engine.Hold)
		if !ok || e.Session != first.Session || e.Frame != first.Frame || e.Number != first.Number+uint64(n) ||
			e.Offset != offset {
			break
		}
		offset += e.Length
	}
	b = putNumbers(b, recordHold, first.Session, first.Number, first.Frame, uint64(first.Offset), uint64(n))
	for _, e := range effects[:n] {
		b = putNumbers(b, uint64(e.(*engine.Hold).Length))
	}
	return b, n
}

// delivers appends one record for the leading Deliver effects that differ only in their consecutive numbers, and
// returns how many it covers. Only local messages and messages of one chunk are merged.
func (p *Packer) delivers(b []byte, first *engine.Deliver, effects []engine.Effect) ([]byte, int) {
	path := 0
	for path < len(paths) && paths[path] != first.Path {
		path++
	}
	posted := first.Msg != 0
	if posted == (first.Session != 0) || posted && (first.First != 0 || first.Last != 0) || first.JSON != 0 ||
		!first.Listener.IsZero() || path == len(paths) {
		p.text = AppendEffect(p.text[:0], first)
		return p.line(b), 1
	}
	n := 1
	for next := *first; first.First == first.Last && n < len(effects) && n < maxRun; n++ {
		advanceDelivery(&next)
		if e, ok := effects[n].(*engine.Deliver); !ok || *e != next {
			break
		}
	}
	b, from, to := p.pair(b, first.From, first.To)
	if n > 1 || posted {
		return putNumbers(b, recordDelivers, first.Delivery, first.Session, max(first.First, first.Msg), uint64(n),
			uint64(path), from, to), n
	}
	return putNumbers(b, recordDeliver, first.Delivery, first.Session, first.First, first.Last, uint64(path), from, to),
		1
}

// advanceDelivery changes e to the next delivery in a record of consecutive ones.
func advanceDelivery(e *engine.Deliver) {
	e.Delivery++
	if e.Session == 0 {
		e.Msg++
	} else {
		e.First++
		e.Last++
	}
}

// countDelivered counts the leading pairs of Settle ("delivered") and Release effects with consecutive message numbers.
func countDelivered(first *engine.Settle, effects []engine.Effect) (n int) {
	for n < maxRun && isFinished(effects[2*n:], first.Msg+uint64(n), "delivered") {
		n++
	}
	return n
}

// countForwarded counts the leading triples of Forward, Settle ("taken") and Release effects that have the same
// transport and consecutive message numbers.
func countForwarded(first *engine.Forward, effects []engine.Effect) (n int) {
	for ; n < maxRun && 3*n < len(effects); n++ {
		msg := first.Msg + uint64(n)
		if e, ok := effects[3*n].(*engine.Forward); !ok || e.Msg != msg || e.Stub != first.Stub ||
			!isFinished(effects[3*n+1:], msg, "taken") {
			break
		}
	}
	return n
}

// isFinished reports whether effects begins with a plain Settle of msg with the given outcome, followed by its Release.
func isFinished(effects []engine.Effect, msg uint64, outcome string) bool {
	if len(effects) < 2 {
		return false
	}
	s, settled := effects[0].(*engine.Settle)
	r, released := effects[1].(*engine.Release)
	return settled && released && s.Msg == msg && r.Msg == msg && s.Outcome == outcome && s.Reason == "" && !s.Maybe
}
