package stored

import (
	"context"
	"errors"
	"sync"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/internal/roomwire"
)

// An Outsider appends to the logs of rooms that its runtime has not joined. It has one writer ID for all its entries,
// because a log remembers only so many writers, and would store the repeats of the others twice. The zero value is
// ready for use.
type Outsider struct {
	mu     sync.Mutex
	id     uint64
	next   uint64 // above the entry numbers of all outsideLogs that have ended
	byRoom map[string]*outsideLog
}

// An outsideLog exists while it has pending entries.
type outsideLog struct {
	writer *writer
	calls  int
	close  func()
}

// Append adds an entry, and waits until the node has stored or refused it. The entry stays pending if ctx ends first,
// and fails if the node keeps refusing the login. Append sets room.Alive.
func (o *Outsider) Append(ctx context.Context, room Room, v Value) error {
	if err := checkSizes(room.Label, v); err != nil {
		return err
	}
	l, err := o.open(room)
	if err != nil {
		return err
	}
	c := l.writer.add([]Value{v}, false)
	if c == nil {
		o.release(room.Name, l)
		return &layer.Error{Code: layer.TooMany, To: room.Label, Err: errors.New("32 MiB of entries are pending")}
	}
	go func() {
		<-c.done
		o.release(room.Name, l)
	}()
	select {
	case <-c.done:
		return c.err
	case <-ctx.Done():
		return layer.WaitError(ctx, room.Port)
	}
}

func (o *Outsider) open(room Room) (*outsideLog, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byRoom == nil {
		o.id, o.next, o.byRoom = randomID(), 1, map[string]*outsideLog{}
	}
	if l := o.byRoom[room.Name]; l != nil {
		l.calls++
		return l, nil
	}
	endpoint, err := room.Port.Open(room.ID)
	if err != nil {
		return nil, err
	}
	alive, end := context.WithCancelCause(context.Background()) // its requests fail when the runtime closes
	room.Alive = alive
	go func() {
		if refusal := layer.AwaitRefusedLogin(alive, room.Port, room.Label); refusal != nil {
			end(refusal)
		}
	}()
	s := newService(&room, endpoint.Address())
	s.outside = true
	s.info.Store(&roomwire.LogSummary{}) // it waits for a node that is starting, and sends one entry at first
	stopWatching := room.Port.Watch(func(change layer.Change) {
		if change.NeedsCheck() {
			s.inFlight.repeatAll()
		}
	})
	l := &outsideLog{calls: 1, writer: &writer{id: o.id, service: s, first: o.next, share: func(roomwire.LogBatch) {}}}
	l.close = func() {
		end(nil)
		stopWatching()
		endpoint.Close()
	}
	o.byRoom[room.Name] = l
	return l, nil
}

func (o *Outsider) release(room string, l *outsideLog) {
	o.mu.Lock()
	defer o.mu.Unlock()
	l.calls--
	if l.calls > 0 {
		return
	}
	l.writer.monitor.Lock()
	o.next = max(o.next, l.writer.first)
	l.writer.monitor.Unlock()
	delete(o.byRoom, room)
	l.close()
}
