package rooms

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/rooms/roomlog"
	"github.com/hyroute/hyroute/runtime/message"
)

// ErrInDoubt means that an API client's change of a log may or may not be stored.
var ErrInDoubt = errors.New("the node's storage has stopped")

var errSecretLog = &refusal{409, roomwire.ReasonWrongSecret, "the room has a secret, so only members can use its log"}

// IsDocument reports whether Yjs providers use a room of this name.
func IsDocument(room string) bool { return strings.HasSuffix(room, yjsSuffix) }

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

// Append adds one entry. wait blocks until the entry is stored, and returns its position. If whole is set, the log is
// never trimmed afterwards.
func (l *APILogs) Append(
	ctx context.Context, login *auth.Login, name string, form message.Form, value []byte, whole bool,
) (wait func() (position string, err error)) {
	q := roomwire.LogRequest{Room: name, Whole: whole}
	if err := l.admitAppend(ctx, login, &q, len(value)); err != nil {
		return func() (string, error) { return "", err }
	}
	entry := roomwire.AppendSized(nil, append([]byte{byte(form)}, value...))
	answer, err := l.store.AppendUnnumbered(q, login.User().ID(), entry)
	stored := l.confirm(err)
	return func() (string, error) { return roomwire.FormatPosition(answer.LogPosition, nil), <-stored }
}

// admitAppend checks that an API client may append. If the room has no log yet, it also checks that no member uses a
// secret: the first append fixes a log's secret, so this append could lock the members out.
func (l *APILogs) admitAppend(ctx context.Context, login *auth.Login, q *roomwire.LogRequest, size int) error {
	if err := admitAPICall(login, q.Room, size, l.rooms.mayBroadcast); err != nil {
		return err
	}
	if q.Whole {
		if err := l.rooms.gate.mayReshape(login, q.Room); err != nil {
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

// Read returns up to limit items after a position; an empty position means the start. Before it loads data, it calls
// reserve with the size in bytes.
func (l *APILogs) Read(login *auth.Login, name, after string, limit int, reserve func(int) error) (*LogPage, error) {
	if err := admitAPICall(login, name, 0, l.rooms.gate.mayRead); err != nil {
		return nil, err
	}
	r := pageReader{store: l.store, room: name, reserve: reserve, limit: limit}
	valid := true
	if after != "" {
		valid = r.moveTo(after)
	}
	if !valid {
		return nil, &refusal{400, "bad-request", fmt.Sprintf("after must be the position of an item, got %.60q", after)}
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
	if r, ok := logRefusal(err).(*refusal); ok {
		return r
	}
	return &refusal{503, "unavailable", err.Error()}
}
