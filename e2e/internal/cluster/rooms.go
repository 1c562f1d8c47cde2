//go:build linux

package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// roomCount makes it likely that every node runs one.
const roomCount = 12

// Rooms are the traffic of one client of each node in rooms, whose broadcasts the nodes copy, and in a log.
type Rooms struct {
	log     *Log
	reader  *host.RoomLog
	stop    context.CancelFunc
	sending sync.WaitGroup

	mu       sync.Mutex
	appended []string
	faults   []error
}

// StartRooms lets the clients that began on different nodes broadcast and append, until Finish or the end of ctx.
func (c *Clients) StartRooms(ctx context.Context, nodes int) (*Rooms, error) {
	sending, stop := context.WithCancel(ctx)
	r := &Rooms{log: c.Log, stop: stop}
	var members []*host.Runtime
	for i := range nodes {
		members = append(members, c.runtimes[2*i]) // those with a list of URLs; the number of nodes is odd
	}
	for i := range roomCount {
		name := fmt.Sprint("room", i)
		var joined []*host.Room
		for _, member := range members {
			room, err := member.Join(ctx, name, host.JoinOptions{})
			if err != nil {
				return nil, err
			}
			joined = append(joined, room)
		}
		for j, room := range joined {
			for k := range joined {
				if k != j {
					r.log.expect(broadcasts, roomFlow(room, k, j))
				}
			}
			go r.listen(ctx, room, j)
			r.sending.Go(func() { r.broadcast(sending, room, j) })
			if i > 0 {
				continue
			}
			log, err := room.OpenLog(ctx, host.RoomLogOptions{})
			if err != nil {
				return nil, err
			}
			r.reader = log
			r.log.expect(appends, fmt.Sprint(j))
			r.sending.Go(func() { r.append(sending, log, fmt.Sprint(j)) })
		}
	}
	return r, nil
}

func roomFlow(room *host.Room, from, to int) string {
	return fmt.Sprintf("%s from %d to %d", room.Name(), from, to)
}

type broadcast struct{ From, Number int }

func (r *Rooms) broadcast(ctx context.Context, room *host.Room, own int) {
	for n := 1; pause(ctx); n++ {
		if !pause(ctx) { // half the rate of the other flows
			return
		}
		if err := room.Broadcast(ctx, broadcast{own, n}); err != nil && ctx.Err() == nil {
			r.fail(fmt.Errorf("broadcast in %s: %w", room.Name(), err))
			return
		}
	}
}

// listen requires each sender's broadcasts once and in order, unless the room has reported a gap.
func (r *Rooms) listen(ctx context.Context, room *host.Room, own int) {
	last, gap := map[int]int{}, false
	for event := range room.Events(ctx) {
		switch e := event.(type) {
		case *host.RoomGap:
			gap = true
		case *host.RoomMessage:
			var b broadcast
			err := e.Decode(&b)
			name, before := roomFlow(room, b.From, own), last[b.From]
			if err != nil || b.Number <= before || b.Number > before+1 && !gap {
				r.fail(errors.Join(fmt.Errorf("%s: broadcast %d follows %d", name, b.Number, before), err))
			}
			last[b.From] = b.Number
			r.log.passed(broadcasts, name)
		}
	}
}

func (r *Rooms) append(ctx context.Context, log *host.RoomLog, writer string) {
	for n := 0; pause(ctx); n++ {
		entry := fmt.Sprint(writer, "/", n)
		if err := log.Append(ctx, entry); err != nil {
			if ctx.Err() == nil {
				r.fail(fmt.Errorf("append %s: %w", entry, err))
			}
			return
		}
		r.log.passed(appends, writer)
		r.mu.Lock()
		r.appended = append(r.appended, entry)
		r.mu.Unlock()
	}
}

func (r *Rooms) fail(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.faults = append(r.faults, err)
}

// Faults returns the faults so far. A sender stops at its first error, so they may explain a stalled flow.
func (r *Rooms) Faults() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return errors.Join(r.faults...)
}

// Finish stops sending, and requires each confirmed entry in the log once. It returns their number.
func (r *Rooms) Finish(ctx context.Context) (int, error) {
	r.stop()
	r.sending.Wait()
	ctx, cancel := context.WithTimeout(ctx, timeouts.Long)
	defer cancel()
	stored := map[string]int{}
	for item, err := range r.reader.Read(ctx, host.RoomLogReadOptions{NoFollow: true}) {
		if err != nil {
			return 0, fmt.Errorf("read the log: %w", err)
		}
		if item.Type == host.LogEntry {
			stored[item.Text()]++
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, entry := range r.appended {
		if stored[entry] != 1 {
			r.faults = append(r.faults, fmt.Errorf("the log has the confirmed entry %s %d times", entry, stored[entry]))
		}
	}
	return len(r.appended), errors.Join(r.faults...)
}
