package rooms

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/rooms/roomlog"
	"github.com/hyroute/hyroute/runtime/message"
)

// ErrInDoubt means that an API client's change of a log may or may not be stored.
var ErrInDoubt = errors.New("the node's storage has stopped")

var errSecretLog = &refusal{409, roomwire.ReasonWrongSecret, "the room has a secret, so only members can use its log"}

// APILogs serves the logs of rooms to API clients. An API client has the permissions that it would have as a member,
// but cannot present a room's secret.
type APILogs struct {
	store *roomlog.Store
	rooms *Service
}

// NewAPILogs returns the API clients' access to a store.
func NewAPILogs(store *roomlog.Store, rooms *Service) *APILogs { return &APILogs{store, rooms} }

// List yields the logs whose names pass f and sort after the given name. It omits rooms that the login could not join.
func (l *APILogs) List(login *auth.Login, f Filter, after string) iter.Seq[roomlog.Description] {
	return l.store.List(f.prefix, after, func(room string) bool {
		return f.Matches(room) && l.rooms.gate.mayRead(login, room) == nil
	})
}

// An Appended says where an API client's entry is. It is empty for a client that may not read the log.
type Appended struct {
	ID       string `json:"id,omitempty"`
	Position string `json:"position,omitempty"`
}

// An APIEntry is what an API client appends.
type APIEntry struct {
	Form  message.Form
	Value []byte
	Whole bool // the log is never trimmed afterwards
	// Writer, if set, is the client's name for a sequence of entries, in which this one has Number, counted from 1.
	Writer string
	Number uint64
	// Reserve is called with a size in bytes, before a stored entry with that number is loaded.
	Reserve func(int) error
}

// Append adds one entry. One with a number first waits for the previous number, until ctx ends. wait blocks until the
// entry is stored.
func (l *APILogs) Append(
	ctx context.Context, login *auth.Login, name string, e APIEntry,
) (wait func() (Appended, error)) {
	q := roomwire.LogRequest{Room: name, Whole: e.Whole}
	q.Limited = !l.rooms.gate.writes(login.User(), l.rooms.gate.topic(name))
	user := login.User().ID()
	err := l.admitAppend(ctx, login, &q, len(e.Value))
	if err == nil && e.Writer != "" {
		q.Do = roomwire.LogAppendNext
		q.Writer = namedWriter(user, e.Writer)
		q.First = e.Number
		l.store.AwaitEntry(ctx, &roomwire.LogRequest{Room: name, Writer: q.Writer, First: q.First - 1})
		err = afterWait(ctx, login, name, l.rooms.gate.mayAppend)
	}
	if err != nil {
		return func() (Appended, error) { return Appended{}, err }
	}
	entry := roomwire.AppendSized(nil, append([]byte{byte(e.Form)}, e.Value...))
	var answer roomwire.LogAnswer
	id := roomwire.FormatEntryID(q.Writer, q.First)
	if e.Writer == "" {
		answer, id, err = l.store.AppendUnnumbered(q, user, entry)
	} else {
		answer, err = l.store.Append(&q, user, entry)
	}
	if answer.Repeated {
		err = l.compareRepeat(q, entry, e.Reserve)
	}
	stored := l.confirm(err)
	var place Appended
	if l.rooms.gate.mayRead(login, name) == nil {
		place = Appended{id, roomwire.FormatPosition(answer.LogPosition, nil)}
	}
	return func() (Appended, error) { return place, <-stored }
}

// compareRepeat refuses an entry if the log has another value under its number.
func (l *APILogs) compareRepeat(q roomwire.LogRequest, entry []byte, reserve func(int) error) error {
	q.Do = roomwire.LogFind
	_, payload, err := l.store.Read(&q, reserve)
	if err != nil {
		return err
	}
	found, err := roomwire.ReadLogRecords(payload)
	if len(found) == 0 || found[0].Kind != roomwire.RecordEntries || bytes.Equal(found[0].Body, entry) {
		return err
	}
	text := fmt.Sprintf("this writer has stored a different value as number %d; use a new name for each attempt", q.First)
	return &refusal{422, "number-reused", text}
}

// namedWriter returns an ID in the range of the libraries' writers. Each user has names of its own.
func namedWriter(user, name string) uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q%q", user, name))
	return 1<<48 + binary.BigEndian.Uint64(sum[:])>>16
}

// afterWait returns an error if the service, the login or its permission has ended while a call waited.
func afterWait(ctx context.Context, login *auth.Login, name string, may func(*auth.Login, string) error) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return auth.ErrDraining
	}
	if err := login.Err(); err != nil {
		return err
	}
	return may(login, name)
}

// admitAppend checks that an API client may append. If the room has no log yet, it also checks that no member uses a
// secret: the first append fixes a log's secret, so this append could lock the members out.
func (l *APILogs) admitAppend(ctx context.Context, login *auth.Login, q *roomwire.LogRequest, size int) error {
	if err := admitAPICall(login, q.Room, size, l.rooms.gate.mayAppend); err != nil {
		return err
	}
	if q.Whole {
		if err := cmp.Or(l.rooms.mayBroadcast(login, q.Room), l.rooms.gate.mayReshape(login, q.Room)); err != nil {
			return err
		}
	}
	if log, err := l.store.Info(q); err != nil || log.Info.ID != 0 {
		return apiLogError(err)
	}
	secret, err := l.rooms.HasSecret(ctx, q.Room)
	if secret {
		return errSecretLog
	}
	return err
}

// Delete removes a log, whatever its secret, and reports whether there was one.
func (l *APILogs) Delete(login *auth.Login, name string, permanent bool) (deleted bool, err error) {
	if err := admitAPICall(login, name, 0, l.rooms.gate.mayRemove); err != nil {
		return false, err
	}
	var answer roomwire.LogAnswer
	if permanent {
		answer, err = l.store.DeletePermanently(name, login.User().ID())
	} else {
		answer = l.store.Delete(&roomwire.LogRequest{Do: roomwire.LogDelete, Room: name})
	}
	return answer.Deleted, <-l.confirm(err)
}

// Erase erases the entry with an ID or, if that is empty, all entries of a user. It returns the number of entries.
func (l *APILogs) Erase(ctx context.Context, login *auth.Login, name, id, user string) (erased int, err error) {
	gate := l.rooms.gate
	may := gate.mayErase
	if id == "" {
		may = gate.mayRemove
	}
	if err := admitAPICall(login, name, 0, may); err != nil {
		return 0, err
	}
	q := roomwire.LogRequest{Do: roomwire.LogErase, Room: name, User: user}
	if id != "" {
		var valid bool
		if q.Writer, q.First, valid = roomwire.ParseEntryID(id); !valid {
			return 0, &refusal{400, "bad-request", fmt.Sprintf("id must be the ID of an entry, got %.60q", id)}
		}
	}
	by := roomlog.Eraser{User: login.User().ID(), Manages: gate.mayRemove(login, name) == nil}
	answer, err := erase(ctx, l.store, &q, by, nil)
	return answer.Erased, <-l.confirm(err)
}

// A LogRange selects the items of a page.
type LogRange struct {
	After  string // a position; empty for the start
	Limit  int    // the most items after it
	Last   int    // if positive, the page has so many entries from the end instead
	Before string // with Last: the position of the item at which the log counts as ended
	Wait   bool   // if nothing follows After, wait for that until the context ends
}

// Read returns a page of a log. Before it loads data, it calls reserve with the size in bytes.
func (l *APILogs) Read(
	ctx context.Context, login *auth.Login, name string, within LogRange, reserve func(int) error,
) (*LogPage, error) {
	if err := admitAPICall(login, name, 0, l.rooms.gate.mayRead); err != nil {
		return nil, err
	}
	r := pageReader{store: l.store, room: name, reserve: reserve, limit: within.Limit, last: within.Last}
	for option, position := range map[string]string{"after": within.After, "before": within.Before} {
		if position == "" {
			continue
		}
		if valid := r.moveTo(position); !valid {
			text := fmt.Sprintf("%s must be the position of an item, got %.60q", option, position)
			return nil, &refusal{400, "bad-request", text}
		}
	}
	if within.Before != "" && r.at.Index == 0 {
		return &LogPage{Position: r.position()}, nil
	}
	if within.Before != "" {
		r.at.Index--
		r.ahead = nil
	}
	if within.Wait {
		l.store.Await(ctx, &roomwire.LogRequest{Room: name, LogPosition: r.at})
		if err := afterWait(ctx, login, name, l.rooms.gate.mayRead); err != nil {
			return nil, err
		}
	}
	page, err := r.read()
	if err = <-l.confirm(err); errors.Is(err, ErrInDoubt) { // a read has changed nothing
		err = auth.ErrDraining
	}
	return page, err
}

// confirm returns a channel that receives an operation's outcome once all changes so far are stored, so that an API
// client never sees a result that a crash could undo.
func (l *APILogs) confirm(err error) <-chan error {
	outcome := make(chan error, 1)
	l.store.AfterSync(func(failure error) {
		if err == nil && failure != nil {
			outcome <- ErrInDoubt
		} else {
			outcome <- apiLogError(err)
		}
	})
	return outcome
}

// apiLogError translates an error of the store.
func apiLogError(err error) error {
	switch {
	case err == nil, errors.Is(err, budget.ErrExceeded):
		return err
	case errors.Is(err, roomlog.ErrWrongSecret):
		return errSecretLog
	}
	refused := logRefusal(err)
	if _, ok := errors.AsType[*refusal](refused); ok {
		return refused
	}
	return &refusal{503, "unavailable", err.Error()}
}
