package rooms

import (
	"errors"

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
)

// A LogItem is an entry, a snapshot or a gap. Value comes from a client, and has not been validated against Form.
type LogItem struct {
	Type, Position, User string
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

	at roomwire.LogPosition
	// by writer: the last entry that the reader got, from a snapshot or a member, ahead of the log
	ahead map[uint64]uint64
	items []LogItem
	bytes int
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

func (r *pageReader) full() bool { return len(r.items) >= r.limit || r.bytes >= logPageBytes }

func (r *pageReader) read() (*LogPage, error) {
	for {
		q := roomwire.LogRequest{Do: roomwire.LogRead, Room: r.room, LogPosition: r.at}
		answer, payload, err := r.store.Read(&q, r.reserve)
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
	r.add(LogSnapshot, "", content)
	return nil
}

func (r *pageReader) readBatches(answer roomwire.LogAnswer, payload []byte) error {
	batches, err := roomwire.ReadLogBatches(payload)
	trimmed := answer.Index > r.at.Index
	r.at = answer.LogPosition
	if trimmed {
		r.add(LogGap, "", nil)
	}
	for _, b := range batches {
		for ; len(b.Body) > 0 && !r.full(); b = b.Skip(1) {
			known := b.First <= r.ahead[b.Writer]
			r.at.Index++
			if r.ahead[b.Writer] <= b.First {
				delete(r.ahead, b.Writer)
			}
			if content, _, _ := roomwire.CutSized(b.Body); !known {
				r.add(LogEntry, b.User, content)
			}
		}
	}
	return err
}

// add appends an item. content is a form byte followed by the value; empty content makes the item a gap.
func (r *pageReader) add(kind, user string, content []byte) {
	item := LogItem{Type: LogGap, Position: r.position()}
	if len(content) > 0 {
		item.Type = kind
		item.User = user
		item.Form = message.Form(content[0])
		item.Value = content[1:]
	}
	r.items = append(r.items, item)
	r.bytes += len(content) + len(item.Position)
}
