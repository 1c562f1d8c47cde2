package webhook

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

// Options are the parts of the node that webhooks use.
type Options struct {
	Broker   broker.Broker
	Resolver *destinations.Resolver
	Budget   *budget.Budget
	Logger   *slog.Logger

	Dial dialFunc // replaces the network in tests
}

// A Service runs the webhooks of a node while the node owns the queues. Its methods are safe for concurrent use.
type Service struct {
	options Options
	ctx     context.Context

	mu    sync.Mutex
	hooks map[string]*hook
}

// New returns a Service without webhooks. Those that Configure adds run until ctx ends.
func New(ctx context.Context, o Options) *Service {
	return &Service{options: o, ctx: ctx, hooks: map[string]*hook{}}
}

// Configure starts, changes and stops webhooks. A webhook that keeps its name keeps its undelivered messages.
func (s *Service) Configure(all []*Config) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return
	}
	replaced := s.hooks
	wanted := map[string]address.Reading{}
	s.hooks = map[string]*hook{}
	for _, c := range all {
		if h := replaced[c.name]; h != nil && h.config.Load().from == c.from {
			h.configure(c)
			s.hooks[c.name] = h
			delete(replaced, c.name)
		}
		wanted[c.name] = c.from
	}
	for _, h := range replaced {
		h.cancel()
	}
	for name, h := range replaced {
		<-h.done
		from := h.config.Load().from
		if from.Routing == address.Anycast && !slices.ContainsFunc(all,
			func(c *Config) bool { return c.from == from }) {
			s.options.Logger.Warn("a webhook no longer consumes this queue, which keeps what is sent to it",
				"webhook", name, "queue", from.String())
		}
	}
	for _, c := range all {
		if s.hooks[c.name] == nil {
			s.hooks[c.name] = startHook(s.ctx, s.options, c)
		}
	}
	s.retire(wanted)
}

// retire unbinds subscriptions from topics that their webhooks no longer consume, and deletes the empty subscriptions
// of removed webhooks. It deletes no message, because a webhook may be missing by mistake, or only on this node of a
// cluster.
func (s *Service) retire(wanted map[string]address.Reading) {
	b := s.options.Broker
	for _, state := range s.subscriptions() {
		from := wanted[state.ID.Name]
		if queue, err := b.Subscription(state.ID, broker.Settings{}); err == nil { // it exists, so no limit refuses it
			for _, topic := range state.Topics {
				if from.Routing != address.Multicast || topic != from.Name {
					queue.Unbind(topic)
				}
			}
		}
	}
	for _, state := range s.subscriptions() { // counted after unbinding, when nothing more arrives
		if _, configured := wanted[state.ID.Name]; configured {
			continue
		}
		if left := state.Waiting + state.Held; left > 0 {
			s.options.Logger.Warn("a removed webhook has undelivered messages; configure it again, or delete them",
				"webhook", state.ID.Name, "messages", left, "command",
				"hyroute subscriptions delete "+state.ID.UniqueName())
		} else {
			_ = b.Local().DeleteSubscription(state.ID) // an operator may have deleted it already
		}
	}
}

func (s *Service) subscriptions() []broker.SubscriptionState {
	return slices.DeleteFunc(s.options.Broker.Local().Subscriptions(), func(state broker.SubscriptionState) bool {
		return state.ID.Protocol != protocol
	})
}

// Wait returns when the webhooks have stopped, at most a second after the context has ended.
func (s *Service) Wait() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, h := range s.hooks {
		<-h.done
	}
}

// Stats describes the running webhooks, and the removed ones that still have messages.
func (s *Service) Stats() (all []Stats) {
	backlogs := map[string]int{}
	for _, state := range s.subscriptions() {
		backlogs[state.ID.Name] = state.Waiting + state.Held
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	states := sync.OnceValue(s.options.Broker.States)
	for name, h := range s.hooks {
		stats := h.monitor.read()
		stats.Backlog = backlogs[name]
		delete(backlogs, name)
		if from := h.config.Load().from; from.Routing == address.Anycast {
			for _, state := range states() {
				state.At.Parameters = ""
				if state.At == from.Destination {
					stats.Backlog += state.Waiting + state.Held
				}
			}
		}
		all = append(all, stats)
	}
	for name, backlog := range backlogs {
		all = append(all, Stats{Name: name, Backlog: backlog})
	}
	return all
}
