package wire

import "github.com/hyroute/hyroute/runtime/engine"

func (u *Unpacker) effect() {
	switch u.byte() {
	case recordLine:
		e, err := u.decoder.effect(u.bytes(), u.line)
		u.bad = err
		if err == nil {
			u.effects = append(u.effects, e)
		}
	case recordDefine:
		u.define()
	case recordTransmit:
		u.frame()
	case recordHold:
		session := u.number()
		number := u.number()
		frame := u.number()
		offset := u.count()
		for i := range u.run(number, u.number()) {
			e := u.hold.Lend()
			if e == nil {
				e = u.hold.Add(new(engine.Hold))
			}
			*e = engine.Hold{
				Session: session, Number: number + uint64(i), Frame: frame, Offset: offset, Length: u.count(),
			}
			offset += e.Length
			if uint64(offset) > MaxNumber {
				u.fail("a number is too large")
			}
			u.effects = append(u.effects, e)
		}
	case recordDrop:
		u.effects = append(u.effects, &engine.Drop{Session: u.number(), First: u.number(), Last: u.number()})
	case recordDeliver:
		e := engine.Deliver{Delivery: u.number(), Session: u.number(), First: u.number(), Last: u.number()}
		u.delivers(e, 1)
	case recordDelivers:
		e := engine.Deliver{Delivery: u.number(), Session: u.number()}
		first := u.number()
		if e.Session == 0 {
			e.Msg = first
		} else {
			e.First, e.Last = first, first
		}
		u.delivers(e, u.run(max(e.Delivery, first), u.number()))
	case recordDelivered:
		msg := u.number()
		for i := range u.run(msg, u.number()) {
			u.finishMessage(msg+uint64(i), "delivered")
		}
	case recordForward:
		stub := u.number()
		msg := u.number()
		for i := range u.run(msg, u.number()) {
			u.effects = append(u.effects, &engine.Forward{Msg: msg + uint64(i), Stub: stub})
			u.finishMessage(msg+uint64(i), "taken")
		}
	case recordRelease:
		u.releases(u.number())
	case recordWake:
		e := u.wake.Lend()
		if e == nil {
			e = u.wake.Add(new(engine.Wake))
		}
		e.At = engine.Instant(u.number())
		u.effects = append(u.effects, e)
	default:
		u.fail("unknown record kind")
	}
}

// frame reads a Transmit effect. It copies the header, because the caller may reuse the input.
func (u *Unpacker) frame() {
	e := u.transmit.Lend()
	if e == nil {
		e = u.transmit.Add(new(engine.Transmit))
	}
	*e = engine.Transmit{Stub: u.number(), Handle: u.number(), Pad: u.count()}
	head := u.bytes()
	if len(head) > 0 {
		start := len(u.heads)
		u.heads = append(u.heads, head...)
		e.Head = u.heads[start:len(u.heads):len(u.heads)]
	}
	n := u.count()
	if n > (len(u.in)-u.at)/3 {
		u.fail("count out of range")
		return
	}
	if n > 0 {
		start := len(u.parts)
		for range n {
			u.parts = append(u.parts, engine.Part{Msg: u.number(), Offset: u.count(), Length: u.count()})
		}
		e.Parts = u.parts[start:len(u.parts):len(u.parts)]
	}
	u.effects = append(u.effects, e)
}

func (u *Unpacker) delivers(e engine.Deliver, n int) {
	path := u.number()
	e.From, e.To = u.address(u.number()), u.address(u.number())
	if path >= uint64(len(paths)) {
		u.fail("no such path")
		return
	}
	e.Path = paths[path]
	for range n {
		one := u.deliver.Lend()
		if one == nil {
			one = u.deliver.Add(new(engine.Deliver))
		}
		*one = e
		u.effects = append(u.effects, one)
		advanceDelivery(&e)
	}
}

// finishMessage appends the Settle and Release effects that finish a message.
func (u *Unpacker) finishMessage(msg uint64, outcome string) {
	e := u.settle.Lend()
	if e == nil {
		e = u.settle.Add(new(engine.Settle))
	}
	*e = engine.Settle{Msg: msg, Outcome: outcome}
	u.effects = append(u.effects, e)
	u.releases(msg)
}

func (u *Unpacker) releases(msg uint64) {
	e := u.release.Lend()
	if e == nil {
		e = u.release.Add(new(engine.Release))
	}
	e.Msg = msg
	u.effects = append(u.effects, e)
}
