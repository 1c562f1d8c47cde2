package workers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/runtime/message"
)

const (
	pingInterval = 10 * time.Second // also the pong timeout on an idle worker; both fit in the default deadline
	// A hibernating object does not refresh its registry entries, which have at least 40 minutes left when it falls idle.
	renewInterval = 15 * time.Minute
	idleTimeout   = 30 * time.Minute // unless the object is listening
	// After this time without messages, only a listening object has state or requests that a service could lose.
	noticeTime      = time.Minute
	maxMessageBytes = 32 << 20 // the platform's limit; the node applies its own
	maxBatchDelay   = 5 * time.Millisecond
)

// An object tells with these text messages whether it is listening. It also does so when it has started after a dial.
const (
	saysListening    = "listening"
	saysNotListening = "not listening"
)

var errIdle = errors.New("idle")

// A proxy forwards messages between an object's socket and the node. It drops messages that would wake the object
// without being of use to it.
type proxy struct {
	worker, node *websocket.Conn
	object       *object
	spoke        signal // the object sent a message
	collected    signal // the node sent a message
	mark         busyMark
}

// A signal says that something has happened since it was last received or cleared.
type signal chan struct{}

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

func (s signal) clear() {
	select {
	case <-s:
	default:
	}
}

// activity holds the time of the last event of some kind, such as a message to or from an object.
type activity struct{ at atomic.Int64 }

func (a *activity) touch()              { a.at.Store(time.Now().UnixNano()) }
func (a *activity) idle() time.Duration { return time.Since(time.Unix(0, a.at.Load())) }

// run forwards messages until the connection ends. It closes both sockets and returns the cause.
func (p *proxy) run(ctx context.Context) error {
	ctx, stop := context.WithCancelCause(ctx)
	var tasks sync.WaitGroup
	batches := make(chan batch, 1)
	pings := make(chan func(), 1)
	p.spoke = make(signal, 1)
	p.collected = make(signal, 1)
	p.mark.workload = &p.object.pool.workload
	defer p.mark.set(false)
	tasks.Go(func() { stop(p.forwardToNode()) })
	tasks.Go(func() { stop(p.collect(ctx, batches)) })
	tasks.Go(func() { stop(p.deliver(ctx, batches, pings)) })
	stop(p.keepAlive(ctx, pings))
	p.node.CloseNow()
	p.worker.CloseNow()
	tasks.Wait()
	return context.Cause(ctx)
}

func (p *proxy) forwardToNode() error {
	p.worker.SetReadLimit(maxMessageBytes)
	for {
		kind, data, err := p.worker.Read(context.Background())
		if err != nil {
			return err
		}
		p.object.activity.touch()
		p.mark.set(false)
		if kind == websocket.MessageText && (string(data) == saysListening || string(data) == saysNotListening) {
			p.object.pool.setListening(p.object, string(data) == saysListening)
			p.object.pool.outages.started(p.object, turnsToReturn*p.object.pool.workload.queueTime())
			continue
		}
		p.spoke.raise()
		if err := p.node.Write(context.Background(), kind, data); err != nil {
			return err
		}
	}
}

// collect adds the node's messages to the batch that waits in the channel, or starts the next one.
func (p *proxy) collect(ctx context.Context, batches chan batch) error {
	p.node.SetReadLimit(maxMessageBytes)
	size := 0         // of the latest batch
	var notice []byte // of lost state; it waits for the next message, so that it wakes no object in vain
	for {
		kind, data, err := p.node.Read(context.Background())
		if err != nil {
			sleep.For(ctx, 2*maxBatchDelay) // the last batch may say why the node closed
			return err
		}
		if kind == websocket.MessageText && isUpdate(data, "iceServers") { // an object has no WebRTC
			continue
		}
		if kind == websocket.MessageText && !p.needsNotices() && isUpdate(data, "notifies") {
			notice = data
			continue
		}
		p.object.activity.touch()
		var waiting batch
		if size < maxBatchBytes {
			select {
			case waiting = <-batches:
			default:
			}
		}
		if notice != nil {
			waiting = waiting.add(websocket.MessageText, notice)
			notice = nil
		}
		waiting = waiting.add(kind, data)
		size = len(waiting)
		p.collected.raise()
		select {
		case batches <- waiting:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// deliver writes batches to the object. Each batch costs the object a storage commit, so the next batch keeps growing
// until the object has handled the current one.
func (p *proxy) deliver(ctx context.Context, batches <-chan batch, pings chan<- func()) error {
	for {
		var b batch
		select {
		case b = <-batches:
		case <-ctx.Done():
			return ctx.Err()
		}
		p.spoke.clear()
		p.collected.clear()
		if len(batches) > 0 {
			p.collected.raise()
		}
		p.mark.set(true)
		if err := p.worker.Write(context.Background(), websocket.MessageBinary, b); err != nil {
			return err
		}
		if len(b) < maxBatchBytes {
			p.awaitHandled(ctx, b, pings)
		}
	}
}

// awaitHandled waits at most maxBatchDelay until the object has handled a batch. A pong proves that, because the
// platform reads a socket only between events. For a batch of one message, the object's answer is also proof, which
// saves the ping.
func (p *proxy) awaitHandled(ctx context.Context, b batch, pings chan<- func()) {
	busy, done := context.WithTimeout(ctx, maxBatchDelay)
	defer done()
	if b.lone() {
		select {
		case <-busy.Done():
			return
		case <-p.spoke:
			return
		case <-p.collected:
			if len(p.spoke) > 0 {
				return
			}
		}
	}
	select {
	case pings <- done:
	default:
	}
	<-busy.Done()
}

func (p *proxy) needsNotices() bool {
	return p.object.listening.Load() || p.object.activity.idle() < noticeTime
}

// isUpdate reports whether a message is an update of the session that has this field.
func isUpdate(text []byte, field string) bool {
	e, err := message.Parse(text)
	return err == nil && e.From == "mn:/session" && e.Type == message.Update &&
		bytes.Contains(e.Body, []byte(`"`+field+`":`))
}

// keepAlive sends WebSocket pings, which the platform answers without waking the object. It pings at intervals, and for
// each function received from pings, which it calls when the pong arrives. Only one ping is in flight at a time,
// because a peer may answer only the latest. keepAlive returns errIdle after idleTimeout without messages.
func (p *proxy) keepAlive(ctx context.Context, pings <-chan func()) error {
	renewals := time.Tick(renewInterval)
	for p.object.activity.idle() < idleTimeout || p.object.listening.Load() {
		answered := func() {}
		select {
		case answered = <-pings:
		case <-time.After(pingInterval):
		case <-renewals:
			p.object.pool.node.RenewNames(p.object.name)
		case <-ctx.Done():
			return ctx.Err()
		}
		limited, cancel := p.object.pool.workload.withTimeout(ctx, pingInterval)
		err := p.worker.Ping(limited)
		cancel()
		if err != nil {
			return fmt.Errorf("no answer to a ping: %w", err)
		}
		p.mark.set(false)
		answered()
	}
	return errIdle
}
