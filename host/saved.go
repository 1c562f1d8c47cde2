package host

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hyroute/hyroute/host/internal/replay"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/snapshot"
	"github.com/hyroute/hyroute/runtime/wire"
)

// savedVersion is the version of the store format. It changes whenever the encoding of saved or savedStep changes.
// Every earlier version stays readable; docs/internals/stored-formats.md describes them.
const savedVersion = 2

// saved is a checkpoint of the state that the next run of a runtime needs. It is the base record of the store.
type saved struct {
	version uint64
	runtime address.Address
	numbers savedNumbers
	posted  []*posted // the messages that are not settled, or whose content the core has not released
	core    []byte    // the core's snapshot
}

// savedNumbers holds the clock readings and the counters at the time a record was written.
type savedNumbers struct {
	wall, now uint64 // Unix time in ms, and the core's clock
	// id and msg are the latest values of Runtime.lastID and outbox.last.
	id, msg uint64
}

func (n *savedNumbers) snapshot(c *snapshot.Codec) {
	for _, v := range []*uint64{&n.wall, &n.now, &n.id, &n.msg} {
		c.Uint64(v)
	}
}

// append appends the numbers to b, in the same encoding as snapshot.
func (n *savedNumbers) append(b []byte) []byte {
	for _, v := range []uint64{n.wall, n.now, n.id, n.msg} {
		b = binary.AppendUvarint(b, v)
	}
	return b
}

// wallOf returns t as Unix time in ms, or 0 for a time before 1970.
func wallOf(t time.Time) uint64 { return uint64(max(t.UnixMilli(), 0)) }

func (s *saved) bytes() []byte {
	c := snapshot.Writer()
	s.version = savedVersion
	s.snapshot(c)
	return c.Bytes()
}

func readSaved(b []byte) (*saved, error) {
	c := snapshot.Reader(b)
	s := &saved{}
	s.snapshot(c)
	if err := c.Err(); err != nil {
		return nil, fmt.Errorf("read the state: %w", err)
	}
	return s, nil
}

func (s *saved) snapshot(c *snapshot.Codec) {
	c.Uint64(&s.version)
	if s.version < 1 || s.version > savedVersion {
		c.Fail(fmt.Errorf("%w (store format %d, supported: 1 to %d)", replay.ErrOtherVersion, s.version, savedVersion))
		return
	}
	c.Address(&s.runtime)
	s.numbers.snapshot(c)
	snapshot.Slice(c, &s.posted, func(p **posted) {
		if c.Reading() {
			*p = &posted{}
		}
		(*p).snapshot(c)
		if s.version >= 2 {
			(*p).snapshotSettled(c)
		}
	})
	snapshotBytes(c, &s.core)
}

func snapshotBytes(c *snapshot.Codec, b *[]byte) {
	text := string(*b)
	c.String(&text)
	if c.Reading() {
		*b = []byte(text)
	}
}

func (p *posted) snapshot(c *snapshot.Codec) {
	c.Address(&p.event.From)
	c.Address(&p.event.To)
	c.Uint64(&p.event.Msg)
	c.String(&p.event.Lane)
	c.Uint64(&p.request)
	never := p.event.Wish == engine.WishNever
	whole := p.content != nil
	for _, flag := range []*bool{&p.event.Plain, &p.maybeSent, &never, &whole} {
		c.Bool(flag)
	}
	snapshotBytes(c, &p.content)
	if c.Reading() {
		if never {
			p.event.Wish = engine.WishNever
		}
		if !whole {
			p.content = nil
		}
	}
}

// snapshotSettled reads or writes whether the core will report no further outcome for the message, although the core
// still needs its content. A send whose caller merely stopped waiting is stored as unsettled, because the core still
// reports its outcome.
func (p *posted) snapshotSettled(c *snapshot.Codec) {
	settled := p.settled && (p.request != 0 || !errors.Is(p.sent.err, &Error{Code: Cancelled}))
	c.Bool(&settled)
	if c.Reading() {
		p.settled = settled
	}
}

// savedStep is a journal record of the store. It describes one step of the core.
type savedStep struct {
	numbers  savedNumbers
	checksum uint32   // of the effects; since version 2
	frame    []byte   // the step's events, encoded as in wasm/ABI.md
	contents [][]byte // the content of each message that was posted in the step, in order
}

func readStep(b []byte, version uint64) (savedStep, error) {
	c := snapshot.Reader(b)
	var s savedStep
	s.numbers.snapshot(c)
	if version >= 2 {
		c.Uint32(&s.checksum)
	}
	snapshotBytes(c, &s.frame)
	snapshot.Slice(c, &s.contents, func(content *[]byte) { snapshotBytes(c, content) })
	if err := c.Err(); err != nil {
		return s, fmt.Errorf("read a journal record: %w", err)
	}
	return s, nil
}

// events decodes the time and the events of the step.
func (s *savedStep) events(d *wire.Decoder) (engine.Instant, []engine.Event, error) {
	now, events, err := d.Frame(s.frame)
	if err != nil {
		return 0, nil, fmt.Errorf("read a journal record: %w", err)
	}
	return now, events, nil
}
