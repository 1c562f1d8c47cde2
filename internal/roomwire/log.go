package roomwire

import (
	"bytes"
	"encoding/json"
	"errors"
)

// LogService is the address, below hyperty://<domain>/, at which the node keeps the logs of rooms.
const LogService = "destinations/room-logs"

// Limits of a log, in bytes.
const (
	MaxLogEntry  = 8 << 20
	MaxLogBatch  = MaxLogEntry + 64 // leaves room for an entry's length, form and encryption
	SnapshotPart = 1 << 20          // the size of all parts but the last
)

// Operations of a LogRequest.
const (
	LogInfo     = "info"
	LogAppend   = "append"
	LogRead     = "read"
	LogFetch    = "fetch"
	LogSnapshot = "snapshot"
	LogDelete   = "delete"

	LogDeletePermanently = "delete-permanently"
	LogAllowReuse        = "allow-reuse"

	LogFind  = "find"
	LogErase = "erase"

	// LogAppendNext is a LogAppend that is refused unless the log has had the writer's previous entry.
	LogAppendNext = "append-next"
	LogStop       = "stop"    // ends the pushes to a reader; it has no answer
	LogRelease    = "release" // ends a LogRequest.Hold; it has no answer
)

// shortAppend begins an append that goes one way. No line of JSON begins with it.
const shortAppend = 1

// LogVersion is in each read and each LogAnswer. Only release 0.9.0 looks at it. protocol(1)
const LogVersion = 4

// Reasons for which the node refuses a LogRequest.
const (
	ReasonLogLost    = "log-lost"
	ReasonLogDeleted = "log-deleted"
	ReasonLogExists  = "log-exists"
	ReasonLogFull    = "log-full"
	ReasonReplaced   = "snapshot-replaced" // a fetch asks for a snapshot that is gone; the reader starts again

	ReasonNotErasable = "not-erasable"
	ReasonEntryTooBig = "entry-too-big"
	ReasonOutOfOrder  = "out-of-order"
)

// A LogPosition is the place after a number of entries. The zero value is the start of any log.
type LogPosition struct {
	Run   uint64 `json:"run,omitempty"` // identifies the log, and the run of the node that last appended to it
	Index uint64 `json:"index,omitempty"`
}

// A LogRequest goes from a client to the LogService.
type LogRequest struct {
	Do    string `json:"do"`
	Room  string `json:"room"`
	Check string `json:"check,omitempty"` // Secret.Check of the room's secret
	ID    uint64 `json:"id,omitempty"`    // delete, find: only this log, and not one that was begun since
	// Hold is the random ID of a member that wants only a temporary log. Its reads keep that log alive.
	Hold uint64 `json:"hold,omitempty"`

	Writer uint64 `json:"writer,omitempty"` // append, find, erase; in a follower's read, for its short appends
	First  uint64 `json:"first,omitempty"`  // the writer's number for the first entry
	Whole  bool   `json:"whole,omitempty"`  // the log must never be trimmed
	User   string `json:"user,omitempty"`   // erase: all entries of this user, in place of Writer and First

	// Outside, for an append, says that the sender is no member. The permission append is then enough.
	Outside bool `json:"outside,omitempty"`
	// Limited says that the sender has only that permission, and may fill only a part of the log. The node sets it.
	Limited bool `json:"-"`

	LogPosition      // read, snapshot
	Wait        bool `json:"wait,omitempty"`  // find: wait a while if there is nothing yet
	Marks       bool `json:"marks,omitempty"` // read: wants LogAnswer.Marks
	// Tail lets the answer to a read have the batches after a snapshot behind it, if the snapshot has only one part.
	Tail bool `json:"tail,omitempty"`

	Version int `json:"version,omitempty"` // read: LogVersion
	// Last makes a read return so many entries up to the position, or up to the log's end if the position is zero.
	Last  int    `json:"last,omitempty"`
	Until uint64 `json:"until,omitempty"` // read: treat this index as the log's end
	// Reader asks the node to push the answers to the reads that would follow this one. The client picks the number.
	Reader uint64 `json:"reader,omitempty"`
	Follow bool   `json:"follow,omitempty"` // the pushes go on beyond the log's present end
	Next   uint64 `json:"next,omitempty"`   // the push that the reader waits for, if it only checks that this will come
	Socket string `json:"socket,omitempty"` // a follower asks for a feed, as in Request
	// Sender is the address that the request came from. The node sets it.
	Sender string `json:"-"`

	Snapshot uint64 `json:"snapshot,omitempty"` // snapshot, fetch: the random ID that its writer chose
	Size     int    `json:"size,omitempty"`     // of the whole snapshot
	Offset   int    `json:"offset,omitempty"`   // of the part

	Create bool `json:"create,omitempty"` // append: only if the room has no log
	// Own is the number of bytes added by an append or snapshot that are attributed to the sender. nil means all.
	Own *int `json:"own,omitempty"`

	// Rewrite marks a snapshot that differs from the items that it replaces. All positions become invalid.
	Rewrite bool `json:"rewrite,omitempty"`
	// Checked means that the sender of a snapshot vouches that it matches the replaced items.
	Checked  bool           `json:"checked,omitempty"`
	Added    int            `json:"added,omitempty"`    // snapshot: how many of its bytes are new
	Payers   map[string]int `json:"payers,omitempty"`   // snapshot: how many of its other bytes each user has stored
	NewCheck *string        `json:"newCheck,omitempty"` // rewrite: a new secret's Check; the position must be the end
}

// A LogSummary describes a log. Its ID is 0 if the room has none.
type LogSummary struct {
	ID            uint64 `json:"id"`
	Durable       bool   `json:"durable"`
	Entries       int    `json:"entries"`
	EntryBytes    int    `json:"entryBytes"`
	SnapshotBytes int    `json:"snapshotBytes"`
	MaxBytes      int    `json:"maxBytes"`
}

// LogLane carries the answers of medium size, and the reads that do not wait. Such a read shows the service's session
// that its client has restarted. The answer would otherwise wait a round trip for the restart probe.
const LogLane = "hyroute.log"

// A LogAnswer is the response to a LogRequest. The answer to a read is followed by batches, or by the first part of a
// snapshot, or with LogRequest.Tail by both.
type LogAnswer struct {
	Info    LogSummary `json:"info"`
	Version int        `json:"version,omitempty"`
	// Unchecked is the ID of the log's snapshot if that snapshot was stored without LogRequest.Checked.
	Unchecked     uint64 `json:"unchecked,omitempty"`
	MaxEntryBytes int    `json:"maxEntryBytes,omitempty"` // the limit on an entry, without its form and encryption
	Temporary     bool   `json:"temporary,omitempty"`     // the log ends with its last LogRequest.Hold

	LogPosition             // read: before the batches, or after the snapshot; append: the log's end
	End         uint64      `json:"end,omitempty"`      // the index of the log's last entry
	Snapshot    uint64      `json:"snapshot,omitempty"` // the ID of the snapshot that follows, if any
	Marks       [][2]uint64 `json:"marks,omitempty"`    // each recent writer and its last number, if End is reached
	Partial     bool        `json:"partial,omitempty"`  // LogRequest.Last has left out what precedes Index

	Trimmed uint64 `json:"trimmed,omitempty"` // read: retention has removed the indexes up to this one
	Pending bool   `json:"pending,omitempty"` // find with Wait: the entry may still come
	Reached uint64 `json:"-"`                 // read: the index after the batches

	Reader uint64 `json:"reader,omitempty"` // of a push: as in the request
	Push   uint64 `json:"push,omitempty"`   // the number of this push
	Next   uint64 `json:"next,omitempty"`   // the number of the push that continues this answer; 0 if none will
	Empty  bool   `json:"empty,omitempty"`  // only Reader, Push, Next and Refused are set
	// Refused tells a writer to repeat its unconfirmed short appends as requests.
	Refused bool `json:"refused,omitempty"`

	Repeated bool `json:"-"`                  // append: the log has had the first entry before
	Offset   int  `json:"offset,omitempty"`   // snapshot: the offset to send next, or the size when done
	Replaced bool `json:"replaced,omitempty"` // the log now starts with this snapshot
	Deleted  bool `json:"deleted,omitempty"`  // delete: there was such a log
	// Erased counts the entries of a user that were erased. For one entry, it is 1 also if that was erased before.
	Erased int `json:"erased,omitempty"`
}

// EncodeLogMessage joins a request or answer and its payload.
func EncodeLogMessage(header any, payload []byte) []byte {
	line, _ := json.Marshal(header) // has only plain fields
	return bytes.Join([][]byte{line, payload}, []byte{'\n'})
}

// ReadLogMessage decodes the header of a request or answer, and returns the payload.
func ReadLogMessage(data []byte, header any) (payload []byte, err error) {
	const maxHeader = 64 << 10
	end := bytes.IndexByte(data[:min(len(data), maxHeader)], '\n')
	if end < 0 {
		return nil, errors.New("a message about a log must begin with a line of JSON")
	}
	return data[end+1:], json.Unmarshal(data[:end], header)
}

// ReadShortAppend decodes a message that has only the writer's number for its first entry, and the body of a batch.
func ReadShortAppend(data []byte) (first uint64, body []byte, ok bool) {
	r := reader{rest: data}
	if r.number() != shortAppend {
		return 0, nil, false
	}
	first = r.number()
	return first, r.rest, r.err == nil
}

// A LogBatch holds consecutive entries of one writer.
type LogBatch struct {
	Writer uint64
	First  uint64 // the writer's number for the first entry
	User   string // verified by the node; empty between members
	Body   []byte
}

// Append encodes the batch.
func (b *LogBatch) Append(out []byte) []byte {
	return AppendSized(AppendSized(appendNumbers(out, b.Writer, b.First), []byte(b.User)), b.Body)
}

// Skip returns the batch without its first n entries. The batch must have at least n entries.
func (b LogBatch) Skip(n uint64) LogBatch {
	for b.First += n; n > 0; n-- {
		_, b.Body, _ = CutSized(b.Body)
	}
	return b
}

// Take returns the first n entries of the batch, which must have at least so many.
func (b LogBatch) Take(n uint64) LogBatch {
	b.Body = b.Body[:len(b.Body)-len(b.Skip(n).Body)]
	return b
}

// Count returns the number of entries, or an error if the batch is malformed or empty.
func (b *LogBatch) Count() (n uint64, err error) {
	r := reader{rest: b.Body}
	for ; len(r.rest) > 0; n++ {
		r.bytes(r.number())
	}
	if n == 0 || !IsLogNumber(b.Writer) || !IsLogNumber(b.First) || !IsLogNumber(b.First+n) {
		r.fail()
	}
	return n, r.err
}

// IsLogNumber reports whether n can identify a writer, an entry or a snapshot. A position has room for 15 digits.
func IsLogNumber(n uint64) bool { return n > 0 && n < 1e15 }

// ReadLogBatches decodes batches, whose bodies share memory with data.
func ReadLogBatches(data []byte) (batches []LogBatch, err error) {
	for r := (reader{rest: data}); len(r.rest) > 0; {
		b := r.logBatch()
		if _, err := b.Count(); err != nil {
			return nil, err
		}
		batches = append(batches, b)
	}
	return batches, nil
}

func (r *reader) logBatch() LogBatch {
	return LogBatch{Writer: r.number(), First: r.number(), User: string(r.bytes(r.number())), Body: r.bytes(r.number())}
}

// AppendSized adds a length and the bytes, as for an entry in the body of a batch.
func AppendSized(out, field []byte) []byte {
	return append(appendNumbers(out, uint64(len(field))), field...)
}

// CutSized undoes AppendSized.
func CutSized(data []byte) (field, rest []byte, ok bool) {
	r := reader{rest: data}
	field = r.bytes(r.number())
	return field, r.rest, r.err == nil
}
