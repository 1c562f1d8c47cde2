package server

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/events"
	"github.com/hyroute/hyroute/node/internal/federation"
	"github.com/hyroute/hyroute/node/internal/logouts"
	"github.com/hyroute/hyroute/node/internal/protocol/httpapi"
	"github.com/hyroute/hyroute/node/internal/protocol/webhook"
	"github.com/hyroute/hyroute/node/internal/rooms/roomlog"
	"github.com/hyroute/hyroute/node/internal/storage/durable"
	"github.com/hyroute/hyroute/node/internal/topics"
	"github.com/hyroute/hyroute/runtime/address"
)

// ratePeriod is the step by which the window of the queues' rates moves.
const ratePeriod = 5 * time.Second

const (
	sweepInterval = time.Minute // how often unused queues and topics are removed
	lingerTimeout = 500 * time.Millisecond

	dropShutdown drops.Reason = "shutdown"
)

// queues holds the parts that run only on a domain's queue owner: the broker, its journal, the protocol servers, and
// the queue and room services. A node creates a new value each time it loads the queues.
type queues struct {
	services  Services
	broker    *federation.Broker
	journal   *durable.Store // nil on a node without storage
	logs      *roomlog.Store
	events    *events.Publisher // nil if no events are configured
	native    *nativeService
	protocols map[string]func(net.Conn)

	api            *httpapi.Service
	logouts        *logouts.Store
	forwardedCalls *pipeListener

	webhooks      *webhook.Service
	firstWebhooks []*webhook.Config // the webhooks that start configures

	ctx     context.Context
	stop    context.CancelFunc
	group   sync.WaitGroup
	serving atomic.Int64 // the number of connections being served
}

// newQueues creates an empty broker. Nothing runs until start.
func newQueues(domain string, settings *settings, shared Services) (_ *queues, err error) {
	memory := &broker.Memory{Budget: shared.Budget, Drops: shared.Drops}
	if memory.Syntax, err = settings.Syntax(); err != nil {
		return nil, err
	}
	memory.Admission().Clock = shared.clock
	q := &queues{services: shared, broker: &federation.Broker{Memory: memory}, protocols: map[string]func(net.Conn){}}
	q.ctx, q.stop = context.WithCancel(context.Background())
	q.services.Broker = q.broker
	q.firstWebhooks = settings.webhooks
	q.services.Resolver, err = destinations.New(domain, settings.Config, q.broker)
	q.services.Resolver.Logger = shared.Logger
	q.services.Resolver.Refusals = func(u *destinations.User, use destinations.Use, to address.Destination) {
		shared.Auth.ReportRefusal(auth.Client{User: u.ID()}, to.String(), string(use))
	}
	q.logs = roomlog.New(roomlog.Options{
		Retention: q.services.Resolver.RoomLog, Budget: shared.Budget, Broker: q.broker,
	})
	return q, err
}

// start replays the journal and starts the services. If storage is nil, the queues stay in memory. The caller must call
// close or abort, even after an error.
func (q *queues) start(ctx context.Context, c *Config, storage *storage, runtime host.Options) (err error) {
	if storage != nil {
		if q.journal, err = storage.openJournal(ctx, q.broker.Memory, q.logs); err != nil {
			return err
		}
	}
	if err := q.openLogouts(); err != nil {
		return c.inFolder(err)
	}
	q.startWebhooks()
	if q.events, err = q.services.events.newPublisher(q.services, q.logs); err != nil {
		return c.inFolder(err)
	}
	if q.native, err = connectNative(ctx, q.services, q.logs, runtime, c.RoomGrace); err != nil {
		return err
	}
	q.services.native = q.native.service
	q.broker.Connect(q.native.runtime, q.services.Resolver.Peers())
	for _, a := range c.acceptors() {
		q.protocols[a.Name] = a.New(q.services)
	}
	if err := q.startAPI(runtime); err != nil {
		return c.inFolder(err)
	}
	if q.journal != nil && q.journal.Err() != nil { // the protocols decode their journal entries after the replay
		return c.inFolder(q.journal.Err())
	}
	context.AfterFunc(q.ctx, q.services.topics.serve(q.native.service.Topics.(*topics.Owner)))
	q.group.Go(func() {
		for sleep.For(q.ctx, sweepInterval) == nil {
			q.broker.Sweep()
		}
	})
	q.group.Go(func() {
		for sleep.For(q.ctx, ratePeriod) == nil {
			q.broker.AdvanceRates()
		}
	})
	if q.events != nil { // started after all subscriptions are in place
		q.group.Go(func() { q.events.Run(q.ctx) })
	}
	q.native.listen() // last, because clients of the previous owner are already sending
	return nil
}

// serve serves a connection until the connection ends or the queues stop.
func (q *queues) serve(protocol string, conn net.Conn) {
	if protocol == HTTP { // HTTP API calls that another node forwards
		q.forwardedCalls.offer(conn)
		return
	}
	q.serving.Add(1)
	defer q.serving.Add(-1)
	defer conn.Close()
	defer context.AfterFunc(q.ctx, func() { conn.Close() })()
	// Only the built-in protocols count as pending, because another Acceptor may log in without the socket's address.
	if protocol == STOMP || protocol == MQTT || protocol == AMQP {
		pending, ok := awaiting(q.services.Auth, protocol)(conn)
		if !ok {
			return
		}
		defer linger(conn)
		defer pending.Done()
	}
	if serve := q.protocols[protocol]; serve != nil && q.ctx.Err() == nil {
		serve(conn)
	}
}

// linger discards input until either side closes or lingerTimeout passes. Closing a socket with unread input resets it,
// and a client that is still sending would lose its last confirmations and the error.
func linger(conn net.Conn) {
	if conn.SetReadDeadline(time.Now().Add(lingerTimeout)) == nil {
		_, _ = io.Copy(io.Discard, conn)
	}
}

// awaitClients waits up to drainTimeout for all connections to end.
func (q *queues) awaitClients() {
	for deadline := time.Now().Add(drainTimeout); q.serving.Load() > 0 && time.Now().Before(deadline); {
		time.Sleep(5 * time.Millisecond)
	}
}

// abort stops the queues without storing pending changes. It replaces close when the node may no longer write to the
// journal.
func (q *queues) abort() {
	q.stop()
	if q.journal != nil {
		q.journal.Abort()
	}
	q.release()
	q.logs.Unload()
}

// close stops the queues and stores pending changes. Without storage, it reports the remaining messages as dropped.
func (q *queues) close() {
	defer q.logs.Unload()
	q.release()
	if q.journal == nil {
		left := q.broker.Stats()
		q.services.Drops.Add(dropShutdown, "all queues", left.Waiting+left.Unacknowledged+left.Retained)
	} else if err := q.journal.Close(); err != nil {
		q.services.Logger.Warn("the last unconfirmed changes were not stored", "error", err)
	}
}

func (q *queues) release() {
	q.stop()
	if q.native != nil {
		q.broker.Leave()
		q.native.close()
	}
	q.awaitClients()
	q.group.Wait()
	if q.events != nil {
		q.events.Close()
	}
}
