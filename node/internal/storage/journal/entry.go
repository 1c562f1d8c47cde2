package journal

// A Kind says what an entry describes. The numbers are part of the stored format.
type Kind uint8

// The kinds of entry. docs/internals/data-format.md has their fields.
const (
	deleted Kind = iota
	Syntax
	Address
	Queue
	Binding
	Message
	Delivery
	Retained
	RequestID
	Forward
	MQTTSession
	MQTTFilter
	MQTTReceived
	MQTTSent
	MQTTLastID
	MQTTWill
	APICall // the first of format 2
	RoomLog
	RoomBlock
	RoomWriter
	OffloadedLog // the first of format 3
	BlobMark
	BlobGarbage
	Event
	Logout
	Erasures // the first of format 4
	kinds
)

// A Value is entry content that is encoded on demand. AppendTo must always append the same bytes, and take no locks.
type Value interface{ AppendTo(b []byte) []byte }

// An Entry is a stored item whose content is also kept in memory. For paged entries, see Ref.
type Entry struct {
	id    uint64
	data  []byte
	value Value // if set, the content, in place of data

	segment        *segment // holds the entry's latest version; nil once the entry is deleted
	previous, next *Entry
	size           uint32 // the encoded size of the latest version
	kind           Kind
}

// ID is the number by which later entries refer to this one. It is 0 for a nil Entry.
func (e *Entry) ID() uint64 {
	if e == nil {
		return 0
	}
	return e.id
}

// Data returns the content of a recovered entry. The result is valid until the entry is changed.
func (e *Entry) Data() []byte { return e.data }

// Fields returns a Decoder for Data.
func (e *Entry) Fields() *Decoder { return &Decoder{rest: e.data} }
