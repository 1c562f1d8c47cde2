package webhook

import (
	"context"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

// protocol is the broker.ID.Protocol of a webhook's subscription. It is part of the stored format.
const protocol = "webhook"

const reopenPause = time.Second

func subscriptionID(name string) broker.ID { return broker.ID{Protocol: protocol, Name: name} }

// A hook keeps one webhook consuming its source. A reload may replace all of its Config but the name and the source.
type hook struct {
	Options
	config    atomic.Pointer[Config]
	changed   chan struct{} // signals that the Config was replaced
	transport *http.Transport
	monitor   monitor
	cancel    context.CancelFunc
	done      chan struct{}
}

// startHook starts a webhook. When it returns, the source already collects messages, unless the broker refused to
// create it; the hook then keeps retrying.
func startHook(ctx context.Context, o Options, c *Config) *hook {
	h := &hook{Options: o, changed: make(chan struct{}, 1), transport: newTransport(o.Dial), done: make(chan struct{})}
	h.monitor.logger = o.Logger.With("webhook", c.name)
	h.monitor.stats.Name = c.name
	h.config.Store(c)
	ctx, h.cancel = context.WithCancel(ctx)
	run, err := h.attach(ctx)
	go func() {
		defer close(h.done)
		defer h.transport.CloseIdleConnections()
		for reported := false; ; run, err = h.attach(ctx) {
			if err == nil {
				run()
			} else if !reported {
				h.monitor.logger.Error("webhook cannot consume; trying again", "from", c.from.String(), "error", err)
			}
			reported = err != nil
			select {
			case <-ctx.Done():
				return
			case <-time.After(reopenPause):
			}
		}
	}()
	return h
}

func (h *hook) configure(c *Config) {
	h.config.Store(c)
	select {
	case h.changed <- struct{}{}:
	default:
	}
}

// attach adds a consumer to the source. run posts its messages until ctx ends or the queue is deleted.
func (h *hook) attach(ctx context.Context) (run func(), err error) {
	queue, err := h.open()
	if err != nil {
		return nil, err
	}
	ctx, ended := context.WithCancel(ctx)
	dp := newDispatcher(h, ended)
	if err = dp.consume(queue); err == nil {
		err = h.consumeFormerTopic(dp)
	}
	if err != nil {
		dp.close()
		ended()
		return nil, err
	}
	return func() { dp.run(ctx) }, nil
}

// consumeFormerTopic makes a webhook whose source was changed from a topic to a queue also post the messages left in
// its subscription.
func (h *hook) consumeFormerTopic(dp *dispatcher) error {
	if h.config.Load().from.Routing != address.Anycast {
		return nil
	}
	state, found := h.subscription()
	if !found {
		return nil
	}
	queue, err := h.Broker.Subscription(state.ID, broker.Settings{})
	if err != nil {
		return err
	}
	return dp.consume(queue)
}

// subscription returns the state of the webhook's subscription, if it has one.
func (h *hook) subscription() (state broker.SubscriptionState, found bool) {
	all := h.Broker.Local().Subscriptions()
	id := subscriptionID(h.config.Load().name)
	i := slices.IndexFunc(all, func(s broker.SubscriptionState) bool { return s.ID == id })
	if i < 0 {
		return state, false
	}
	return all[i], true
}

// open finds or creates the queue or subscription. It creates the address too, so that senders need no permission to
// create it.
func (h *hook) open() (broker.Queue, error) {
	c := h.config.Load()
	settings := h.Resolver.Settings(c.from.Name)
	if !c.from.Pattern {
		at := broker.Address{Destination: c.from.Destination, Settings: settings, Lasting: true}
		if err := h.Broker.Create(at); err != nil {
			return nil, err
		}
	}
	if c.from.Routing == address.Anycast {
		return h.Broker.Queue(c.from.Destination)
	}
	settings.PerBinding = true // so that it follows the reloaded settings of its topic
	queue, err := h.Broker.Subscription(subscriptionID(c.name), settings)
	if err == nil {
		queue.Bind(broker.Binding{Filter: c.from.Name, Pattern: c.from.Pattern, QoS: 1, Guard: &broker.Scope{}})
	}
	return queue, err
}
