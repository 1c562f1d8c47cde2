package roomwire

import (
	"bytes"
	"encoding/json"
	"errors"
	"sync"
	"unicode/utf8"

	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/message"
)

const (
	maxNumber = 1<<53 - 1 // JavaScript members must be able to read what the node passes on
	maxBody   = MaxMessage + BatchOverhead
)

var errMalformed = errors.New("malformed room packet")

// A Batch holds consecutive messages of one sender to the same members.
type Batch struct {
	Seq  uint64
	View uint64 // the highest member number that the sender knew; later members do not get the batch
	To   uint64 // a member number, or 0 for all
	Key  string // if set, a later batch with the same Key and To supersedes this one
	Body []byte // empty in a tombstone, which stands for a batch that the sender no longer has

	// These fields are not transmitted.
	Messages     int  // the number of messages in Body; set only by the sender
	Unordered    bool // the batch may overtake earlier ones
	FitsDatagram bool // set only by the sender
}

// A Slot identifies the batches of one sender that supersede each other.
type Slot struct {
	To  uint64
	Key string
}

// Slot returns the batch's slot, which matters only if it has a Key.
func (b *Batch) Slot() Slot { return Slot{b.To, b.Key} }

// IsFor reports whether the member with this number is a recipient.
func (b *Batch) IsFor(number uint64) bool { return b.To == number || b.To == 0 && number <= b.View }

// Append encodes the batch.
func (b *Batch) Append(out []byte) []byte {
	out = append(appendNumbers(out, b.Seq, b.View, b.To, uint64(len(b.Key))), b.Key...)
	return append(appendNumbers(out, uint64(len(b.Body))), b.Body...)
}

// AppendMessage adds a message to the body of a batch.
func AppendMessage(body []byte, form message.Form, value []byte) []byte {
	return append(appendNumbers(body, uint64(len(value))<<2|uint64(form)), value...)
}

// NextMessage cuts the first message off a body that ReadPacket or ReadFeed returned.
func NextMessage(body []byte) (form message.Form, value, rest []byte) {
	r := reader{rest: body}
	form, value = r.message()
	return form, value, r.rest
}

func countMessages(body []byte) (count int, wellFormed bool) {
	r := reader{rest: body}
	for ; len(r.rest) > 0; count++ {
		r.message()
	}
	return count, r.err == nil
}

// A Packet carries batches from a member to another member or to the node.
type Packet struct {
	Sender   uint64
	Target   uint64 // 0 or UnorderedTarget for the node
	After    uint64 // the receiver accepts the packet only if it already has this batch
	Batches  []Batch
	Messages int // counted by ReadPacket
}

// Encode returns the packet's bytes.
func (p *Packet) Encode() []byte {
	out := appendNumbers(nil, p.Sender, p.Target, p.After)
	for i := range p.Batches {
		out = p.Batches[i].Append(out)
	}
	return out
}

// ReadPacket decodes a packet, whose bodies share memory with data.
func ReadPacket(data []byte) (Packet, error) {
	r := reader{rest: data}
	p := Packet{Sender: r.number(), Target: r.number(), After: r.number()}
	for len(r.rest) > 0 {
		p.Batches = append(p.Batches, r.batch())
	}
	p.Messages = r.messages
	return p, r.err
}

// A Feed carries events and batches from the node to a member.
type Feed struct {
	Epoch   uint64 // identifies the run of the room service
	Index   uint64 // counts from 0 in each membership
	Records []Record
}

// A Record is either an event or a member's batch.
type Record struct {
	Event  *Event
	Sender uint64
	Batch  Batch
}

// StartFeed returns the head of a Feed, to which encoded records are appended.
func StartFeed(epoch, index uint64) []byte { return appendNumbers(nil, epoch, index) }

// Record encodes the batch for a Feed.
func (b *Batch) Record(sender uint64) []byte { return b.Append(appendNumbers(nil, sender)) }

// Record encodes the event for a Feed. State must be valid JSON.
func (e Event) Record() []byte {
	text, _ := Marshal(e)
	return append(appendNumbers(nil, 0, uint64(len(text))), text...)
}

// Marshal is json.Marshal without HTML escapes, which would make a state grow beyond its checked size.
func Marshal(value any) (json.RawMessage, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return bytes.TrimSpace(text.Bytes()), err
}

// ReadFeed decodes a feed, whose bodies share memory with data.
func ReadFeed(data []byte) (Feed, error) {
	r := reader{rest: data}
	f := Feed{Epoch: r.number(), Index: r.number()}
	f.Records = r.records()
	return f, r.err
}

// ReadRecords decodes a feed without its head. The bodies share memory with data.
func ReadRecords(data []byte) ([]Record, error) {
	r := reader{rest: data}
	records := r.records()
	return records, r.err
}

// A member list has one record for each member, so decoding reuses memory.
var (
	spareEvents  = sync.Pool{New: func() any { return new(Event) }}
	spareRecords = sync.Pool{New: func() any { return new([]Record) }}
)

// Recycle lets later reads reuse decoded records and their events. The values of their fields stay valid.
func Recycle(records []Record) {
	for _, record := range records {
		if record.Event != nil {
			*record.Event = Event{}
			spareEvents.Put(record.Event)
		}
	}
	clear(records)
	spareRecords.Put(new(records[:0]))
}

func appendNumbers(out []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		out = frame.AppendVarint(out, n)
	}
	return out
}

// A reader yields zero values after its first error.
type reader struct {
	rest     []byte
	messages int
	err      error
}

func (r *reader) fail() {
	r.rest = nil
	r.err = errMalformed
}

func (r *reader) number() uint64 {
	value, size := frame.Varint(r.rest)
	if size == 0 || value > maxNumber {
		r.fail()
		return 0
	}
	r.rest = r.rest[size:]
	return value
}

func (r *reader) bytes(size uint64) []byte {
	if size > uint64(len(r.rest)) {
		r.fail()
		return nil
	}
	value := r.rest[:size:size]
	r.rest = r.rest[size:]
	return value
}

func (r *reader) records() []Record {
	records := *spareRecords.Get().(*[]Record)
	for len(r.rest) > 0 {
		if sender := r.number(); sender != 0 {
			records = append(records, Record{Sender: sender, Batch: r.batch()})
			continue
		}
		event := spareEvents.Get().(*Event)
		err := readEvent(r.bytes(r.number()), event)
		if err != nil {
			r.fail()
		}
		records = append(records, Record{Event: event})
	}
	return records
}

func (r *reader) message() (message.Form, []byte) {
	head := r.number()
	return message.Form(head & 3), r.bytes(head >> 2)
}

func (r *reader) batch() Batch {
	b := Batch{Seq: r.number(), View: r.number(), To: r.number()}
	b.Key = string(r.bytes(r.number()))
	b.Body = r.bytes(r.number())
	messages, wellFormed := countMessages(b.Body)
	r.messages += messages
	if !wellFormed || len(b.Key) > MaxKey || !utf8.ValidString(b.Key) || len(b.Body) > maxBody {
		r.fail()
	}
	return b
}
