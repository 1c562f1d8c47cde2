package overloadtest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/roomwire"
)

const (
	topicName  = "news"
	maxHistory = 16
)

// A source is something that a client listens to.
type source string

const (
	fromTopic source = "topic"
	fromQueue source = "queue"
	fromRoom  source = "room"
	fromLog   source = "log"
)

type receipt struct {
	source source
	text   string
}

// A client subscribes to the crowd's topic, consumes a queue of its own, and is in a room whose log it follows.
type client struct {
	index   int
	runtime *host.Runtime
	room    *host.Room
	log     *host.RoomLog

	mu       sync.Mutex
	received map[receipt]bool
	warned   bool  // it was told that it may have missed messages
	ended    error // why its connection or its log has ended for good
	events   []string
}

func newClient(index int) *client { return &client{index: index, received: map[receipt]bool{}} }

func (x *client) queueName() string { return fmt.Sprint("jobs.", x.index) }

func (x *client) listen(ctx context.Context, runtime *host.Runtime) (err error) {
	x.runtime = runtime
	go x.watch(runtime.Events(ctx))
	if _, err = runtime.Topic(topicName).Subscribe(ctx, x.handler(fromTopic)); err != nil {
		return err
	}
	if _, err = runtime.Queue(x.queueName()).Consume(ctx, x.handler(fromQueue)); err != nil {
		return err
	}
	team := x.index / roomSize
	var options host.JoinOptions
	if team%2 == 0 { // the node fans out; in the other rooms, the members do
		options.DirectLimit = new(0)
	}
	if x.room, err = runtime.Join(ctx, fmt.Sprint("team.", team), options); err != nil {
		return err
	}
	go x.readRoom(ctx)
	if x.log, err = x.room.OpenLog(ctx, host.RoomLogOptions{Live: true}); err != nil {
		return err
	}
	go x.followLog(ctx)
	return nil
}

func (x *client) close() error {
	if x.runtime == nil {
		return nil
	}
	return x.runtime.Close()
}

func (x *client) handler(from source) func(*host.Delivered) error {
	return func(m *host.Delivered) error {
		x.receive(from, m.Text())
		return nil
	}
}

func (x *client) watch(events iter.Seq[host.Event]) {
	for event := range events {
		switch e := event.(type) {
		case host.NodeChanged:
			x.note(e.Status + " " + e.Reason)
			if e.Status == "failed" {
				x.locked(func() { x.ended = fmt.Errorf("the connection has ended for good: %s", e.Reason) })
			}
		case host.Missed:
			x.note("missed")
			x.locked(func() { x.warned = true })
		}
	}
}

func (x *client) readRoom(ctx context.Context) {
	for event := range x.room.Events(ctx) {
		switch e := event.(type) {
		case *host.RoomMessage:
			x.receive(fromRoom, e.Text())
		case *host.RoomGap:
			x.note("gap")
			x.locked(func() { x.warned = true })
		}
	}
}

// followLog begins anew when a node without storage has lost the log, as an application would.
func (x *client) followLog(ctx context.Context) {
	err := x.readLog(ctx)
	for isLogLost(err) {
		x.note("log lost")
		err = x.readLog(ctx)
	}
	x.locked(func() { x.ended = errors.Join(x.ended, fmt.Errorf("the log's reader has ended: %v", err)) })
}

func isLogLost(err error) bool {
	return errors.Is(err, &host.Error{Code: host.Refused, Reason: roomwire.ReasonLogLost})
}

func (x *client) readLog(ctx context.Context) error {
	for item, err := range x.log.Read(ctx, host.RoomLogReadOptions{}) {
		if err != nil {
			return err
		}
		if item.Type == host.LogEntry {
			x.receive(fromLog, item.Text())
		}
	}
	return nil
}

func (x *client) write(ctx context.Context, text string) error {
	x.receive(fromRoom, text) // a broadcast has no echo
	return errors.Join(x.room.Broadcast(ctx, text), x.log.Append(ctx, text))
}

func (x *client) locked(change func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	change()
}

func (x *client) receive(from source, text string) {
	x.locked(func() { x.received[receipt{from, text}] = true })
}

func (x *client) note(event string) {
	x.locked(func() { x.events = append(x.events, time.Now().Format("04:05.0 ")+strings.TrimSpace(event)) })
}

// history returns the client's latest events, for the text of a failure.
func (x *client) history() string {
	x.mu.Lock()
	defer x.mu.Unlock()
	return strings.Join(x.events[max(0, len(x.events)-maxHistory):], ", ")
}

func (x *client) checkRound(round int) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	var silent []source
	for _, from := range []source{fromTopic, fromQueue, fromRoom, fromLog} {
		if !x.received[receipt{from, strconv.Itoa(round)}] {
			silent = append(silent, from)
		}
	}
	if len(silent) > 0 {
		return fmt.Errorf("lacks round %d of %v", round, silent)
	}
	return nil
}

func (x *client) checkAlive() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	return errors.Join(x.ended, x.room.Err())
}

func (x *client) checkNotWarned() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.warned {
		return errors.New("lost its subscription or its room")
	}
	return nil
}
