package wire

import (
	"unicode/utf8"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/internal/pool"
	"github.com/hyroute/hyroute/runtime/resolver"
)

// An Unpacker reads what a Packer writes. The zero value is ready to use. It is not safe for concurrent use.
type Unpacker struct {
	decoder Decoder
	named   []handleTarget // indexed by handle
	before  []handleTarget // the value of named before this frame reset it, for rollback
	reset   bool
	undo    []handleEntry  // handles defined in this call, with their previous addresses
	pair    [2]handleEntry // from and to of the last posted message in this call
	line    int            // number of the record, for errors
	users   [64]string     // cache of user names, so that steady traffic allocates nothing

	// The input and the read offset. Reslicing would cost a write barrier per value while the garbage collector runs.
	in  []byte
	at  int
	v   [5]uint64 // the result of numbers
	why string    // the first error; once it is set, nothing more is read
	bad error     // the error from an embedded text line

	events  []engine.Event
	effects []engine.Effect

	// Per-message events and effects are pooled, and are valid until the next call.
	posted   pool.Pool[*engine.MessagePosted]
	received pool.Pool[*engine.FrameReceived]
	taken    pool.Pool[*engine.DeliveryTaken]
	transmit pool.Pool[*engine.Transmit]
	hold     pool.Pool[*engine.Hold]
	deliver  pool.Pool[*engine.Deliver]
	settle   pool.Pool[*engine.Settle]
	release  pool.Pool[*engine.Release]
	wake     pool.Pool[*engine.Wake]
	heads    []byte
	parts    []engine.Part
}

// handleTarget is the address of a handle, with the resolver's lookup hint for it.
type handleTarget struct {
	address.Address
	hint resolver.Hint
}

// handleEntry pairs an address with its handle.
type handleEntry struct {
	address address.Address
	handle  uint64
}

// Forget discards all handles.
func (u *Unpacker) Forget() { u.named = u.named[:0] }

// Frame parses an input frame: the time, then the events. The events may alias b, and are valid until the next call.
// The error is an *Error. After an error, all handles are as they were before the call.
func (u *Unpacker) Frame(b []byte) (now engine.Instant, events []engine.Event, err error) {
	u.begin(b)
	u.events = u.events[:0]
	u.posted.Reset()
	u.received.Reset()
	u.taken.Reset()
	switch flags := u.byte(); {
	case flags > flagReset:
		u.fail("unknown flags")
	case flags == flagReset:
		u.before, u.named, u.reset = u.named, u.before[:0], true
	}
	now = engine.Instant(u.number())
	for u.at < len(u.in) && u.bad == nil {
		u.line++
		kind := u.in[u.at]
		u.at++
		u.event(kind)
	}
	if u.why != "" || u.bad != nil {
		return 0, nil, u.end()
	}
	return now, u.events, nil
}

// Anew reports whether the last frame discarded all handles.
func (u *Unpacker) Anew() bool { return u.reset }

// Effects parses effects, which are valid until the next call. The error is an *Error.
func (u *Unpacker) Effects(b []byte) ([]engine.Effect, error) {
	u.begin(b)
	u.effects = u.effects[:0]
	u.transmit.Reset()
	u.hold.Reset()
	u.deliver.Reset()
	u.settle.Reset()
	u.release.Reset()
	u.wake.Reset()
	u.heads = u.heads[:0]
	u.parts = u.parts[:0]
	for u.why == "" && u.bad == nil && u.at < len(u.in) {
		u.line++
		u.effect()
	}
	if err := u.end(); err != nil {
		return nil, err
	}
	return u.effects, nil
}

func (u *Unpacker) begin(b []byte) {
	u.in = b
	u.at = 0
	u.why = ""
	u.bad = nil
	u.line = 0
	u.reset = false
	u.undo = u.undo[:0]
	u.pair = [2]handleEntry{}
}

// end returns the error of this call, if any. On an error it also rolls back the call's handle definitions.
func (u *Unpacker) end() error {
	if u.why == "" && u.bad == nil {
		return nil
	}
	if u.reset {
		u.before, u.named = u.named, u.before
	} else {
		for i := len(u.undo) - 1; i >= 0; i-- {
			u.named[u.undo[i].handle] = handleTarget{Address: u.undo[i].address}
		}
	}
	if u.bad != nil {
		return u.bad
	}
	return &Error{Line: u.line, Code: Malformed, Why: u.why}
}

//go:noinline
func (u *Unpacker) fail(why string) {
	if u.why == "" {
		u.why = why
	}
	u.at = len(u.in)
}

//go:noinline
func (u *Unpacker) byte() byte {
	if u.at >= len(u.in) {
		u.fail("unexpected end of frame")
		return 0
	}
	u.at++
	return u.in[u.at-1]
}

// numbers reads n varints of at most MaxNumber. The result is valid until the next read. After an error, the remaining
// numbers are 0.
//
//go:noinline
func (u *Unpacker) numbers(n int) *[5]uint64 {
	at := u.at
	for i := range n {
		v := uint64(0)
		shift := 0
		for {
			if at == len(u.in) || shift > 7*7 {
				clear(u.v[i:])
				u.fail("a number is cut off or too large")
				return &u.v
			}
			c := u.in[at]
			at++
			v |= uint64(c&0x7f) << shift
			if c < 0x80 {
				break
			}
			shift += 7
		}
		if v > MaxNumber {
			clear(u.v[i:])
			u.fail("a number is cut off or too large")
			return &u.v
		}
		u.v[i] = v
	}
	u.at = at
	return &u.v
}

//go:noinline
func (u *Unpacker) number() uint64 { return u.numbers(1)[0] }

//go:noinline
func (u *Unpacker) count() int { return u.size(u.number()) }

// size converts n to an int, and fails if it does not fit.
func (u *Unpacker) size(n uint64) int {
	if n > maxInt {
		u.fail("a number is too large")
		return 0
	}
	return int(n)
}

// run validates the count n of a record whose numbers start at first. It returns n, or 0 if n is out of range.
func (u *Unpacker) run(first, n uint64) int {
	if n < 1 || n > maxRun || first+n > MaxNumber {
		u.fail("count out of range")
		return 0
	}
	return int(n)
}

// take returns the next n bytes, without copying them.
func (u *Unpacker) take(n uint64) []byte {
	if n > uint64(len(u.in)-u.at) {
		u.fail("unexpected end of frame")
		return nil
	}
	if n == 0 {
		return nil
	}
	end := u.at + int(n)
	b := u.in[u.at:end:end]
	u.at = end
	return b
}

//go:noinline
func (u *Unpacker) bytes() []byte { return u.take(u.number()) }

// address returns the address of handle h, and fails if h is undefined. Handle 0 is the zero Address.
func (u *Unpacker) address(h uint64) address.Address {
	if h == 0 {
		return address.Address{}
	}
	if h >= uint64(len(u.named)) || u.named[h].IsZero() {
		u.fail("undefined handle")
		return address.Address{}
	}
	return u.named[h].Address
}

func (u *Unpacker) define() {
	h := u.number()
	raw := u.bytes()
	if u.why != "" {
		return
	}
	if h == 0 || h >= MaxHandles {
		u.fail("no such handle")
		return
	}
	// Reuse the text decoder's cached address, because strings that share memory compare faster.
	a := u.decoder.known.slot(raw).address
	if a.String() != string(raw) {
		var err error
		if a, err = address.Parse(string(raw)); err != nil {
			u.fail(err.Error())
			return
		}
	}
	for uint64(len(u.named)) <= h {
		u.named = append(u.named, handleTarget{})
	}
	u.undo = append(u.undo, handleEntry{u.named[h].Address, h})
	u.pair = [2]handleEntry{}
	u.named[h] = handleTarget{Address: a}
}

func (u *Unpacker) event(kind byte) {
	switch kind {
	case recordLine:
		e, err := u.decoder.event(u.bytes(), u.line)
		u.bad = err
		if err == nil {
			u.events = append(u.events, e)
		}
	case recordDefine:
		u.define()
	case recordPosted:
		u.messagePosted()
	case recordFrame, recordUserFrame, recordNodeFrame:
		e := u.received.Lend()
		if e == nil {
			e = u.received.Add(new(engine.FrameReceived))
		}
		v := u.numbers(5)
		e.Stub = v[0]
		e.Handle = v[1]
		e.Frame = v[2]
		e.Size = u.size(v[3])
		e.Head = u.take(v[4])
		e.User = ""
		e.Internal = kind == recordNodeFrame
		if kind != recordFrame {
			e.User = u.user(e.Stub + e.Handle)
		}
		u.events = append(u.events, e)
	case recordTaken, recordAutomatic:
		v := u.numbers(2)
		first := v[0]
		for i := range u.run(first, v[1]) {
			e := u.taken.Lend()
			if e == nil {
				e = u.taken.Add(new(engine.DeliveryTaken))
			}
			e.Delivery = first + uint64(i)
			e.Automatic = kind == recordAutomatic
			u.events = append(u.events, e)
		}
	case recordAnswered:
		u.events = append(u.events, &engine.AnswerReceived{Msg: u.number()})
	case recordTime:
		u.events = append(u.events, &engine.TimePassed{})
	case recordBlocked:
		u.events = append(u.events, &engine.StubBlocked{Stub: u.number()})
	case recordWritable:
		u.events = append(u.events, &engine.StubWritable{Stub: u.number()})
	default:
		u.fail("unknown record kind")
	}
}

// user reads the user of a frame. sender differs between peers, and selects the cache slot.
func (u *Unpacker) user(sender uint64) string {
	raw := u.bytes()
	known := &u.users[sender%uint64(len(u.users))]
	if *known != string(raw) {
		if !utf8.Valid(raw) {
			u.fail("not UTF-8")
			return ""
		}
		*known = string(raw)
	}
	return *known
}

func (u *Unpacker) messagePosted() {
	e := u.posted.Lend()
	if e == nil {
		e = u.posted.Add(new(engine.MessagePosted))
	}
	v := u.numbers(4)
	if from := &u.pair[0]; v[1] != from.handle {
		from.address = u.address(v[1])
		from.handle = v[1]
	}
	if to := &u.pair[1]; v[2] != to.handle {
		to.address = u.address(v[2])
		to.handle = v[2]
	}
	e.Msg = v[0]
	e.From = u.pair[0].address
	e.To = u.pair[1].address
	e.Size = u.size(v[3])
	e.Hint = nil
	if v[2] < uint64(len(u.named)) {
		e.Hint = &u.named[v[2]].hint
	}
	e.Wish = engine.WishDefault
	e.Plain = false
	e.Deadline = 0
	e.Answer = 0
	e.Lane = ""
	given := u.number()
	if given > allOptions {
		u.fail("unknown options")
	}
	if given&optionWish != 0 {
		e.Wish = engine.WishNever
	}
	e.Plain = given&optionPlain != 0
	e.Response = given&optionResponse != 0
	e.Lazy = given&optionLazy != 0
	e.Sliding = given&optionSliding != 0
	e.Automatic = given&optionAutomatic != 0
	if given&optionDeadline != 0 {
		e.Deadline = u.number()
	}
	if given&optionAnswer != 0 {
		e.Answer = u.number()
	}
	if given&optionLane != 0 {
		lane := u.bytes()
		if !utf8.Valid(lane) {
			u.fail("not UTF-8")
		}
		e.Lane = string(lane)
	}
	u.events = append(u.events, e)
}
