package lag

import (
	"sync"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
)

const (
	// MaxExcuse limits how long excuses delay one grace period.
	MaxExcuse = 5 * time.Minute
	// keepEnded is how long an excuse is remembered after its end, for the grace periods that begin then.
	keepEnded = time.Minute
)

// A Client names whom a grace period waits for. Its values are part of the protocol between nodes.
type Client string

// These stand for a client from before a restart, of which a service knows nothing.
const (
	Unknown     Client = "?" // any excused client
	Sessionless Client = "-" // any that had no session at any node when its excuse began
)

// Runtime returns the Client for a runtime.
func Runtime(url address.Address) Client { return Client("r" + url.String()) }

// User returns the Client for the runtimes of a user.
func User(id string) Client { return Client("u" + id) }

// A Finder returns the runtime that has registered a bare name, or zero, and whether any node has its session.
type Finder func(name string) (owner address.Address, hasSession bool)

// Excuses knows the clients that cannot return by themselves, because a node is still connecting them. Their grace
// periods do not run meanwhile. It is safe for concurrent use. A nil *Excuses excuses nobody.
type Excuses struct {
	find  Finder
	share func(c Client, excused bool)

	sharing sync.Mutex // keeps the calls of share in order; taken before mu
	mu      sync.Mutex
	clients map[Client]*excuse
}

type excuse struct {
	own       int  // calls of Begin that have not ended
	elsewhere bool // another node excuses the client
	ended     time.Time
}

func (x *excuse) active() bool { return x.own > 0 || x.elsewhere }

// NewExcuses returns an empty table. share tells other nodes when this one begins and ceases to excuse a client.
func NewExcuses(find Finder, share func(c Client, excused bool)) *Excuses {
	return &Excuses{find: find, share: share, clients: map[Client]*excuse{}}
}

// Begin excuses a name's runtime, and its user unless that is empty, until end is called once.
func (e *Excuses) Begin(name, user string) (end func()) {
	if e == nil {
		return func() {}
	}
	clients := []Client{Unknown}
	owner, hasSession := e.find(name)
	if !owner.IsZero() {
		clients = append(clients, Runtime(owner))
	}
	if !hasSession {
		clients = append(clients, Sessionless)
	}
	if user != "" {
		clients = append(clients, User(user))
	}
	e.count(clients, 1)
	return func() { e.count(clients, -1) }
}

func (e *Excuses) count(clients []Client, change int) {
	e.sharing.Lock()
	defer e.sharing.Unlock()
	for _, c := range clients {
		after := e.update(c, func(x *excuse) { x.own += change })
		e.share(c, after.own > 0)
	}
}

// SetElsewhere records whether any other node excuses a client.
func (e *Excuses) SetElsewhere(c Client, excused bool) {
	e.update(c, func(x *excuse) { x.elsewhere = excused })
}

func (e *Excuses) update(c Client, change func(*excuse)) excuse {
	e.mu.Lock()
	defer e.mu.Unlock()
	x := e.clients[c]
	if x == nil {
		x = new(excuse)
		e.clients[c] = x
	}
	change(x)
	if !x.active() {
		x.ended = time.Now()
		time.AfterFunc(keepEnded, func() { e.forget(c) })
	}
	return *x
}

func (e *Excuses) forget(c Client) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if x := e.clients[c]; x != nil && !x.active() && time.Since(x.ended) >= keepEnded {
		delete(e.clients, c)
	}
}

// Extend returns a Source that is late by the node's lag, which may be nil, or until the client's excuse has ended.
func (e *Excuses) Extend(node Source, c Client) Source {
	if e == nil {
		return node
	}
	return func(since time.Time) time.Duration { return max(node.Start(since).Sub(since), e.extension(c, since)) }
}

func (e *Excuses) extension(c Client, since time.Time) time.Duration {
	limit := MaxExcuse
	if c == Unknown { // on a busy node, somebody may always be excused
		limit = MaxExtension
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	switch x := e.clients[c]; {
	case x == nil:
		return 0
	case x.active():
		return min(time.Since(since), limit)
	default:
		return min(max(x.ended.Sub(since), 0), limit)
	}
}
