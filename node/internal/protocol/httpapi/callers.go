package httpapi

import (
	"container/list"
	"context"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/clientid"
)

const (
	maxIdle        = 30 * time.Second
	loginCost      = 4 << 10   // bytes, plus four times the token's length
	senderCost     = 512 << 10 // a runtime, its socket and their buffers
	connectTimeout = 30 * time.Second
)

// cacheLimit returns the bytes that idle callers may take. The same limit applies separately to Idempotency-Keys.
func cacheLimit(memory *budget.Budget) int { return int(min(memory.Limit()/32, 64<<20)) }

// A callerID is a token, or the IP address of anonymous calls.
type callerID struct{ token, source string }

// A caller is the state that all calls with one token share. For the connection limits, it counts as one connection
// while it has a call in progress.
type caller struct {
	id    callerID
	login *auth.Login

	// held while the sender is created; taken before callerTable.mu
	connecting sync.Mutex

	// Guarded by callerTable.mu.
	sender    *sender // nil until the caller sends to an address
	calls     int
	cost      int
	idle      *list.Element
	idleSince time.Time
	dropped   bool
}

// A callerTable caches recent callers, because checking a token and starting a runtime cost more than a call.
type callerTable struct {
	options Options
	closing sync.WaitGroup

	mu       sync.Mutex
	closed   bool
	callers  map[callerID]*caller
	idle     list.List // of *caller, longest idle first
	idleCost int
}

func newCallerTable(o Options) *callerTable {
	return &callerTable{options: o, callers: map[callerID]*caller{}}
}

// enter logs a caller in if necessary, and counts a call in progress. On success, the call must end with leave.
func (t *callerTable) enter(token, remote string) (*caller, error) {
	id := callerID{token: token}
	if token == "" {
		id.source = clientid.Source(remote)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.callers[id]
	if c == nil {
		var err error
		if c, err = t.logIn(id, remote); err != nil {
			return nil, err
		}
	}
	if err := c.login.Connect(); err != nil {
		return nil, err
	}
	t.endIdle(c)
	c.calls++
	return c, nil
}

// logIn checks a token and adds its caller. It is called with t.mu held, and releases it during the check, which may
// need a request to the token's issuer.
func (t *callerTable) logIn(id callerID, remote string) (*caller, error) {
	t.mu.Unlock()
	login, err := t.options.Auth.LoginCaller(Protocol, id.token, remote)
	t.mu.Lock()
	if err != nil {
		return nil, err
	}
	if other := t.callers[id]; other != nil {
		login.Close()
		return other, nil
	}
	if t.closed {
		login.Close()
		return nil, auth.ErrDraining
	}
	c := &caller{id: id, login: login, cost: loginCost + 4*len(id.token)}
	t.options.Budget.Charge(budget.API, c.cost)
	t.callers[id] = c
	t.beginIdle(c)
	login.OnEnd(func(error) {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.drop(c)
	})
	return c, nil
}

func (t *callerTable) leave(c *caller) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c.calls--
	if c.calls > 0 || c.dropped {
		return
	}
	c.login.Disconnect()
	t.beginIdle(c)
}

func (t *callerTable) beginIdle(c *caller) {
	c.idle = t.idle.PushBack(c)
	c.idleSince = time.Now()
	t.idleCost += c.cost
	for limit := cacheLimit(t.options.Budget); t.idleCost > limit && t.idle.Len() > 1; {
		t.drop(t.idle.Front().Value.(*caller))
	}
}

func (t *callerTable) endIdle(c *caller) {
	if c.idle != nil {
		t.idle.Remove(c.idle)
		c.idle = nil
		t.idleCost -= c.cost
	}
}

// sender returns the runtime of a caller that has entered, and connects it on first use.
func (t *callerTable) sender(ctx context.Context, c *caller) (*sender, error) {
	c.connecting.Lock()
	defer c.connecting.Unlock()
	if c.sender != nil { // safe to read: it is written with both locks held
		return c.sender, nil
	}
	memory := t.options.Budget
	if err := memory.Reserve(budget.API, senderCost, 0); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	s, err := connectSender(ctx, t.options, c.login)
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil && !c.dropped {
		c.sender = s
		c.cost += senderCost
		return s, nil
	}
	memory.Release(budget.API, senderCost)
	if err == nil {
		go s.close()
		err = auth.ErrDraining
	}
	if ended := c.login.Err(); ended != nil {
		err = ended
	}
	return nil, err
}

// drop removes a caller and closes its runtime, which fails the calls that wait for that runtime. t.mu must be held.
func (t *callerTable) drop(c *caller) {
	if c.dropped {
		return
	}
	c.dropped = true
	t.endIdle(c)
	delete(t.callers, c.id)
	c.login.Close()
	t.options.Budget.Release(budget.API, c.cost)
	if c.sender != nil {
		t.closing.Go(c.sender.close)
	}
}

func (t *callerTable) sweep(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for e := t.idle.Front(); e != nil && now.Sub(e.Value.(*caller).idleSince) > maxIdle; e = t.idle.Front() {
		t.drop(e.Value.(*caller))
	}
}

func (t *callerTable) close() {
	t.mu.Lock()
	t.closed = true
	for _, c := range t.callers {
		t.drop(c)
	}
	t.mu.Unlock()
	t.closing.Wait()
}
