package host

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"iter"
	"time"

	"github.com/hyroute/hyroute/host/internal/rooms"
	"github.com/hyroute/hyroute/host/internal/rooms/stored"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/sendbatch"
	"github.com/hyroute/hyroute/runtime/message"
)

// RoomLogOptions configure a member's use of the room's log.
type RoomLogOptions struct {
	// Live makes entries also travel directly between the members that set it. Readers then get them before they are
	// stored, which they may never be. By default, a member reads only stored entries, in the order of the log.
	Live bool
	// NoLive has no effect. It is there for programs from when Live was the default.
	NoLive bool
	// NoTrim makes this member's appends mark the log as one that retention must never trim.
	NoTrim bool
	// Last makes the opening bring so many of the last entries. A Read with the same Last that follows at once then
	// needs no round trip.
	Last int
}

// RoomLogReadOptions configure a call of RoomLog.Read.
type RoomLogReadOptions struct {
	After    string // read after the item with this Position; empty reads from the start
	NoFollow bool   // the reader ends after the item LogCurrent
	// Last starts the reader so many entries before the end. If the log has fewer, it reads from the start.
	Last int
	// Before makes the reader yield the Last entries before an item, and then end without LogCurrent. Pass the first
	// item of the previous read, until a read yields nothing.
	Before *RoomLogItem
	// Trims makes the reader yield LogTrimmed whenever retention has removed entries that the application may have.
	Trims bool
}

// RoomLogInfo is the state of a log.
type RoomLogInfo struct {
	ID            uint64 // 0 if the room has no log; a log that is created again gets another ID
	Durable       bool   // false if the node keeps logs only in memory
	Entries       int    // the number of entries after the snapshot
	EntryBytes    int
	SnapshotBytes int
	MaxBytes      int // the limit on EntryBytes plus SnapshotBytes
}

// A RoomLogItemType says what a RoomLogItem is.
type RoomLogItemType string

// These are the types of a RoomLogItem.
const (
	LogEntry    RoomLogItemType = stored.Entry
	LogSnapshot RoomLogItemType = stored.Snapshot // replaces all earlier items
	LogGap      RoomLogItemType = stored.Gap      // retention has removed entries here, or an item is unreadable
	LogCurrent  RoomLogItemType = stored.Current  // yielded once, after all items stored before the read began
	LogErased   RoomLogItemType = stored.Erased   // the earlier entry with this ID was erased
	LogTrimmed  RoomLogItemType = stored.Trimmed  // the log now begins later; see RoomLogItem.Removes
)

// A RoomLogItem is one result of RoomLog.Read. Only entries and snapshots have a value.
type RoomLogItem struct {
	Type     RoomLogItemType
	Position string // covers this item and all earlier ones; resume with RoomLogReadOptions.After

	// ID identifies an entry, or the entry that was erased. A gap has it if the node says that the entry was erased,
	// but no holder of the room's secret has proven that.
	ID string

	// These fields describe an entry.
	Time   time.Time // when the node stored it; zero unless Stored
	User   string    // verified by the node; empty if anonymous
	Own    bool      // the entry was appended through this RoomLog
	Stored bool      // false if the entry came directly from its writer, so the node may still refuse it
	Path   Path

	value     stored.Value
	trimmedTo uint64
	boundary  *stored.Boundary
}

// Removes reports whether this item is a LogTrimmed that covers an entry. It is false for an entry that is not Stored,
// whose place in the log is unknown.
func (i *RoomLogItem) Removes(entry *RoomLogItem) bool {
	at, _, ok := roomwire.ParsePosition(entry.Position)
	return ok && entry.Stored && at.Index <= i.trimmedTo
}

// Bytes is like Message.Bytes. The result must not be modified.
func (i *RoomLogItem) Bytes() []byte { return i.value.Body }

// Text is like Message.Text.
func (i *RoomLogItem) Text() string { return i.message().Text() }

// Decode is like Message.Decode.
func (i *RoomLogItem) Decode(v any) error { return i.message().Decode(v) }

// Value is like Message.Value.
func (i *RoomLogItem) Value() any { return i.message().Value() }

func (i *RoomLogItem) message() *Message {
	return &Message{content: message.Content{Form: i.value.Form, Body: i.value.Body}}
}

// A RoomLog gives access to the entries that the node stores for a room (docs/stored-rooms.md). Its methods are safe
// for concurrent use. While the node is unreachable, they wait until their context or the membership ends.
type RoomLog struct {
	room *Room
	log  *stored.Log
}

// OpenLog returns the room's log, which the node creates on the first append. Call OpenLog once for each Room. Without
// a deadline in ctx, the call times out after 30 s.
func (r *Room) OpenLog(ctx context.Context, o RoomLogOptions) (*RoomLog, error) {
	log, err := rooms.OpenLog(ctx, r.membership, stored.Options{Live: o.Live, NoTrim: o.NoTrim, Last: o.Last})
	if err != nil {
		return nil, r.publicError(err)
	}
	return &RoomLog{r, log}, nil
}

// Info describes the log as of the node's latest answer.
func (l *RoomLog) Info() RoomLogInfo { return RoomLogInfo(l.log.Info()) }

// Pending returns how many entries the node has neither stored nor refused.
func (l *RoomLog) Pending() int { return l.log.Pending() }

// Append adds an entry for each value, and returns when all entries are stored. A value is anything that Draft.Value
// takes, of at most 8 MiB. Readers get each entry once, even if it has to be sent again. If ctx ends during the wait,
// the entries are still sent. If some entries are refused, the others may be stored.
func (l *RoomLog) Append(ctx context.Context, values ...any) (err error) {
	var batch *sendbatch.Batch
	if len(values) == 1 {
		if batch, _ = values[0].(*sendbatch.Batch); batch != nil {
			values = batch.Values
		}
	}
	encoded := make([]stored.Value, len(values))
	for i, value := range values {
		if encoded[i], err = l.room.runtime.encodeEntry(value); err != nil {
			return err
		}
	}
	if batch != nil {
		batch.Confirmed, err = l.log.AppendUntilRefused(ctx, encoded...)
	} else {
		_, err = l.log.Append(ctx, encoded...)
	}
	return l.room.publicError(err)
}

// Append adds an entry to the log of a room without joining it, and returns when the node has stored it. The permission
// "append" is enough. It waits for a node that is away. If ctx ends first, the entry may still be stored. A room with a
// secret refuses it. It fails with Unauthorized if the node keeps refusing the login; with Maybe, a later login may
// store the entry.
func (r *Runtime) Append(ctx context.Context, room string, value any) error {
	if err := roomwire.CheckName(room); err != nil {
		return &Error{Code: BadAddress, To: rooms.Label(room), Reason: "bad-name", Err: err}
	}
	encoded, err := r.encodeEntry(value)
	if err != nil {
		return err
	}
	return publicError(r.layers.rooms.Append(ctx, room, encoded))
}

// AppendEntry is Append for one value, and returns the entry's ID.
func (l *RoomLog) AppendEntry(ctx context.Context, value any) (id string, err error) {
	encoded, err := l.room.runtime.encodeEntry(value)
	if err != nil {
		return "", err
	}
	id, err = l.log.Append(ctx, encoded)
	return id, l.room.publicError(err)
}

// Erase removes an entry from the log, and makes readers yield LogErased. The caller must be the entry's verified user,
// or have the permission "manage". Erase reports false if the log does not have the entry, and true if it was erased
// before. A log with a snapshot refuses with the reason "not-erasable". For an entry that came directly from its
// writer, Erase waits until it is stored, up to the deadline of ctx or else 30 s.
func (l *RoomLog) Erase(ctx context.Context, id string) (bool, error) {
	erased, err := l.log.Erase(ctx, id)
	return erased, l.room.publicError(err)
}

// Read yields each entry once, and each writer's entries in order, until ctx ends or the member leaves. With NoFollow,
// either of these endings is an error. Nothing is yielded after an error. The reason "log-lost" means that the log to
// which the position belongs was deleted or lost.
func (l *RoomLog) Read(ctx context.Context, o RoomLogReadOptions) iter.Seq2[*RoomLogItem, error] {
	return func(yield func(*RoomLogItem, error) bool) {
		options := stored.ReadOptions{After: o.After, Follow: !o.NoFollow, Last: o.Last, Trims: o.Trims}
		if b := o.Before; b != nil {
			options.Before = &stored.Item{
				Type: string(b.Type), Position: b.Position, Stored: b.Stored, Boundary: b.boundary,
			}
		}
		var closed error
		err := l.log.Read(ctx, options, func(i *stored.Item) bool {
			if admitted, err := l.admits(i); !admitted {
				closed = err
				return err == nil
			}
			return yield(&RoomLogItem{
				Type: RoomLogItemType(i.Type), Position: i.Position, ID: i.ID, Time: i.Time, User: i.User, Own: i.Own,
				Stored: i.Stored, Path: Path(i.Path), value: i.Value, boundary: i.Boundary, trimmedTo: i.TrimmedTo,
			}, nil)
		})
		if err := cmp.Or(closed, err); err != nil {
			yield(nil, l.room.publicError(err))
		}
	}
}

// admits applies the policy to an entry's user. A document's updates depend on each other, so it needs them all.
func (l *RoomLog) admits(i *stored.Item) (bool, error) {
	if i.Own || RoomLogItemType(i.Type) != LogEntry || roomwire.IsDocument(l.room.Name()) {
		return true, nil
	}
	return l.room.runtime.admitsFromService(roomwire.LogService, i.User)
}

// Snapshot replaces all items up to a position by one value. It reports false, and changes nothing, if the log already
// starts there or later. If the log has items of others, it needs the permission manage.
func (l *RoomLog) Snapshot(ctx context.Context, position string, value any) (bool, error) {
	encoded, err := l.room.runtime.encodeEntry(value)
	if err != nil {
		return false, err
	}
	replaced, err := l.log.Snapshot(ctx, position, encoded)
	return replaced, l.room.publicError(err)
}

// Delete deletes the log for all members. The caller needs the permission "manage". The next append starts a new log.
func (l *RoomLog) Delete(ctx context.Context) error { return l.room.publicError(l.log.Delete(ctx)) }

// DeletePermanently is like Delete, but all later use of this room's log fails with the reason "log-deleted".
func (l *RoomLog) DeletePermanently(ctx context.Context) error {
	return l.room.publicError(l.log.DeletePermanently(ctx))
}

func (r *Runtime) encodeEntry(value any) (stored.Value, error) {
	form, body, err := r.encode(value)
	if raw, isRaw := value.(json.RawMessage); err == nil && isRaw && !json.Valid(raw) {
		err = &Error{Code: UnsupportedPayload, Err: errors.New("the json.RawMessage is not valid JSON")}
	}
	return stored.Value{Form: form, Body: body}, err
}
