package accesstest

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
)

// A kiosk is a device whose program keeps its key, whoever logs in.
type kiosk struct {
	node        *bubble.Node
	router      *testbed.Router
	key         *identity.Key
	runtime     *host.Runtime
	unsubscribe []func()
	pattern     string // follows the name of its topic
	selector    string

	mu       sync.Mutex // the test's goroutine, which alone writes user, reads it without the lock
	user     string
	offline  bool
	received []string
}

func (d *kiosk) start() {
	d.runtime = d.node.ConnectThrough(d.router, host.Options{Key: d.key, TokenFunc: d.token})
	d.unsubscribe = nil
}

// token fails while the device is offline, which keeps it from dialling.
func (d *kiosk) token(context.Context) (string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.offline {
		return "", errors.New("the device is offline")
	}
	return tokenOf(d.user), nil
}

func (d *kiosk) receive(id string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.received = append(d.received, id)
}

func (d *kiosk) takeReceived() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	received := d.received
	d.received = nil
	return received
}

// subscribe replaces all subscriptions. It leaves out those that the node refuses.
func (d *kiosk) subscribe(ctx context.Context) {
	for _, end := range d.unsubscribe {
		end()
	}
	time.Sleep(time.Second)
	inbox := must(d.runtime.Register(d.user, func(m *host.Message) { d.receive(m.Text()) }))
	d.unsubscribe = []func(){func() { inbox.Close() }}
	handle := func(m *host.Delivered) error {
		d.receive(m.Text())
		return nil
	}
	options := host.ConsumeOptions{Selector: d.selector}
	if c, err := d.runtime.Topic("news"+d.pattern).Subscribe(ctx, handle, options); err == nil {
		d.unsubscribe = append(d.unsubscribe, func() { c.Close(ctx) })
	}
	if c, err := d.runtime.Queue("jobs").Consume(ctx, handle); err == nil {
		d.unsubscribe = append(d.unsubscribe, func() { c.Close(ctx) })
	}
	if room, err := d.runtime.Join(ctx, "r", host.JoinOptions{}); err == nil {
		d.unsubscribe = append(d.unsubscribe, func() { room.Leave(ctx) })
		go d.followRoom(ctx, room)
		go d.followLog(ctx, must(room.OpenLog(ctx, host.RoomLogOptions{})))
	}
}

func (d *kiosk) followRoom(ctx context.Context, room *host.Room) {
	for event := range room.Events(ctx) {
		if m, ok := event.(*host.RoomMessage); ok {
			d.receive(m.Text())
		}
	}
}

func (d *kiosk) followLog(ctx context.Context, log *host.RoomLog) {
	for item, err := range log.Read(ctx, host.RoomLogReadOptions{}) {
		if err == nil && item.Type == host.LogEntry {
			d.receive(item.Text())
		}
	}
}

// goOffline ends the connection. After a silent end, the node goes on writing to it.
func (d *kiosk) goOffline(silent bool) {
	d.mu.Lock()
	d.offline = true
	d.mu.Unlock()
	if silent {
		d.router.Forget()
	} else {
		d.router.Cut()
	}
}

// comeBack lets the device connect as a user. An earlier run ends without telling the node.
func (d *kiosk) comeBack(user string, newRun bool) {
	if newRun {
		d.runtime.Close()
	}
	d.mu.Lock()
	d.user = user
	d.offline = false
	d.mu.Unlock()
	if newRun {
		d.start()
		d.subscribe(context.Background())
	} else {
		d.runtime.NetworkChanged()
	}
}
