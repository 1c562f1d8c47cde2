package rooms

import (
	"errors"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/internal/rooms/roomlog"
	"github.com/hyroute/hyroute/runtime/message"
)

const logPageBytes = 1 << 20 // a page ends with the item that reaches this size

// The types of a LogItem, as in the client libraries.
const (
	LogEntry    = "entry"
	LogSnapshot = "snapshot"
	LogGap      = "gap"
	LogErased   = "erased"
)

// A LogItem is an entry, a snapshot, a gap or the notice of an erasure. Value comes from a client, and has not been
// validated against Form.
type LogItem struct {
	Type, Position, User string
	ID                   string    // of an entry, or of the entry that was erased
	Time                 time.Time // of an entry
	Form                 message.Form
	Value                []byte
}

// A LogPage is a part of a log.
type LogPage struct {
	Items    []LogItem
	Position string // where the next page begins
	More     bool   // the log has items after Position
}

// A pageReader reads one page of items from the store (docs/internals/room-log-protocol.md).
type pageReader struct {
	store   *roomlog.Store
	room    string
	reserve func(bytes int) error
	limit   int
	last    int    // if positive, the reader returns so many entries up to at, or up to the end, whatever their size
	until   uint64 // with last: the index at which the page ends, from the first answer
	begun   bool

	at roomwire.LogPosition
	// by writer: the last entry that the reader got, from a snapshot or a member, ahead of the log
	ahead    map[uint64]uint64
	snapshot bool // the page has one, which may contain entries that were erased later
	items    []LogItem
	bytes    int
}

func (r *pageReader) moveTo(position string) (ok bool) {
	var pairs [][2]uint64
	r.at, pairs, ok = roomwire.ParsePosition(position)
	r.ahead = map[uint64]uint64{}
	for _, pair := range pairs {
		r.ahead[pair[0]] = pair[1]
	}
	return ok
}

func (r *pageReader) position() string { return roomwire.FormatPosition(r.at, r.ahead) }

func (r *pageReader) full() bool {
	return r.last == 0 && (len(r.items) >= r.limit || r.bytes >= logPageBytes)
}

func (r *pageReader) request() roomwire.LogRequest {
	q := roomwire.LogRequest{
		Do: roomwire.LogRead, Room: r.room, LogPosition: r.at, Until: r.until,
	}
	if !r.begun {
		q.Last = r.last
	}
	return q
}

// begin takes the range of the last entries from the first answer.
func (r *pageReader) begin(answer roomwire.LogAnswer) {
	r.begun = true
	r.until = answer.End
	r.at = roomwire.LogPosition{}
	if answer.Partial {
		r.at = answer.LogPosition
	}
}

func (r *pageReader) read() (*LogPage, error) {
	for {
		q := r.request()
		answer, payload, err := r.store.Read(&q, r.reserve)
		if err == nil && q.Last > 0 {
			r.begin(answer)
		}
		if err == nil && answer.Snapshot != 0 {
			err = r.readSnapshot(answer, payload)
		} else if err == nil {
			err = r.readBatches(answer, payload)
		}
		if errors.Is(err, roomlog.ErrReplaced) {
			continue
		} else if err != nil {
			return nil, err
		}
		if more := r.at.Index < answer.End; !more || r.full() {
			return &LogPage{r.items, r.position(), more}, nil
		}
	}
}

func (r *pageReader) readSnapshot(answer roomwire.LogAnswer, first []byte) error {
	size := answer.Info.SnapshotBytes
	if err := r.reserve(size); err != nil {
		return err
	}
	whole := append(make([]byte, 0, size), first...)
	for len(whole) < size {
		q := roomwire.LogRequest{Do: roomwire.LogFetch, Room: r.room, Snapshot: answer.Snapshot, Offset: len(whole)}
		_, part, err := r.store.Read(&q, func(int) error { return nil })
		if err != nil {
			return err
		}
		whole = append(whole, part...)
	}
	position, content, _ := roomwire.CutSized(whole)
	if !r.moveTo(string(position)) {
		content = nil
	}
	r.at = answer.LogPosition
	r.snapshot = true
	r.add(LogItem{Type: LogSnapshot}, content)
	return nil
}

func (r *pageReader) readBatches(answer roomwire.LogAnswer, payload []byte) error {
	records, err := roomwire.ReadLogRecords(payload)
	trimmed := answer.Index > r.at.Index
	r.at = answer.LogPosition
	if trimmed {
		r.add(LogItem{}, nil)
	}
	for _, x := range records {
		if !r.full() {
			r.at.Index += x.Skipped
		}
		for ; len(x.Body) > 0 && !r.full(); x.LogBatch = x.Skip(1) {
			r.at.Index++
			r.readFirst(&x)
		}
	}
	return err
}

// readFirst adds the item, if any, for the first index of a record.
func (r *pageReader) readFirst(x *roomwire.LogRecord) {
	id := roomwire.FormatEntryID(x.Writer, x.First)
	if x.Kind == roomwire.RecordNotices {
		if r.last == 0 || r.snapshot {
			r.items = append(r.items, LogItem{Type: LogErased, Position: r.position(), ID: id})
		}
		return
	}
	known := x.First <= r.ahead[x.Writer]
	if r.ahead[x.Writer] <= x.First {
		delete(r.ahead, x.Writer)
	}
	if content, _, _ := roomwire.CutSized(x.Body); !known && x.Kind == roomwire.RecordEntries {
		r.add(LogItem{Type: LogEntry, User: x.User, ID: id, Time: x.Time}, content)
	}
}

// add appends an item. content is a form byte followed by the value; empty content makes the item a gap.
func (r *pageReader) add(item LogItem, content []byte) {
	if len(content) > 0 {
		item.Form = message.Form(content[0])
		item.Value = content[1:]
	} else {
		item = LogItem{Type: LogGap}
	}
	item.Position = r.position()
	r.items = append(r.items, item)
	r.bytes += len(content) + len(item.Position)
}
