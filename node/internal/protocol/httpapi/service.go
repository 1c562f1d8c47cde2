package httpapi

import (
	"cmp"
	"context"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/connections"
	"github.com/hyroute/hyroute/node/internal/logouts"
	"github.com/hyroute/hyroute/node/internal/paging"
	"github.com/hyroute/hyroute/node/internal/protocol/native"
	"github.com/hyroute/hyroute/node/internal/rooms"
	"github.com/hyroute/hyroute/node/internal/workers"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/stubs"
)

const (
	callCost      = 16 << 10 // a call's goroutine and HTTP buffers, which outlive a caller that hangs up
	closeTimeout  = 2 * time.Second
	sweepInterval = 10 * time.Second
)

// Options are the parts of the node that a Service uses.
type Options struct {
	Domain  string
	Auth    *auth.Authenticator
	Budget  *budget.Budget
	Queues  *native.Service
	Rooms   *rooms.Service
	Logs    *rooms.APILogs
	Logouts *logouts.Store
	// AskForToken asks a runtime to replace its login token.
	AskForToken func(address.Address)
	// Connections lists the clients of all nodes.
	Connections *connections.Directory
	// Objects knows the listening Durable Objects of all nodes.
	Objects *workers.Dialer
	// NodeURL and Dial connect a runtime to this node.
	NodeURL string
	Dial    stubs.DialFunc
}

// A Service serves calls on the node that owns the queues.
type Service struct {
	options  Options
	ctx      context.Context
	callers  *callerTable
	keys     *keyTable
	listings *paging.Cache
}

// New returns a Service that serves until ctx ends. The caller must then call Run.
func New(ctx context.Context, o Options) (*Service, error) {
	keys, err := newKeyTable(o.Queues.Broker.Local().Admission(), o.Budget)
	listings := &paging.Cache{Budget: o.Budget}
	return &Service{options: o, ctx: ctx, callers: newCallerTable(o), keys: keys, listings: listings}, err
}

// Run expires idle callers and old keys. When the Service's context ends, it releases everything and returns.
func (s *Service) Run() {
	defer s.keys.close()
	defer s.keys.awaitCalls(closeTimeout)
	defer s.callers.close()
	for ticks := time.Tick(sweepInterval); ; {
		select {
		case now := <-ticks:
			s.callers.sweep(now)
			s.keys.sweep(now)
		case <-s.ctx.Done():
			return
		}
	}
}

// serve runs a call to its end even if the caller hangs up, so that a repeat can learn the outcome.
func (s *Service) serve(c *call) *response {
	token, refusal := c.token()
	if refusal != nil {
		return refusal
	}
	var err error
	if c.caller, err = s.callers.enter(token, c.remote); err != nil {
		return admissionFailure(err)
	}
	defer s.callers.leave(c.caller)
	if c.accepted != nil {
		c.accepted()
	}
	c.restoreNames(s.options.Queues.Resolver)
	if err := c.readOptions(); err != nil {
		return failure(400, "bad-option", "bad-request", "%v", err)
	}
	memory := s.options.Budget
	defer func() { memory.Release(budget.Buffers, c.charged) }()
	if err := c.reserve(memory, callCost); err != nil {
		return admissionFailure(err)
	}
	if limit := c.route.maxBody; limit > 0 {
		if c.route.pattern != batchPattern {
			limit = s.messageLimit(limit)
		}
		refusal := c.readValue(memory, limit)
		if refusal != nil {
			return refusal
		}
	}
	if c.key == "" {
		return s.perform(c)
	}
	return s.keys.once(c, func() *response { return s.perform(c) })
}

func (s *Service) messageLimit(most int) int {
	return min(most, cmp.Or(s.options.Queues.Resolver.Limits().MessageSize, most))
}

func (s *Service) perform(c *call) *response {
	if err := c.caller.login.Err(); err != nil { // the login may have ended while the call waited for its body or key
		return admissionFailure(err)
	}
	return c.route.serve(s, c)
}
