package rooms

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/host/internal/rooms/stored"
	"github.com/hyroute/hyroute/internal/roomwire"
)

// A Client is the room layer of one runtime.
type Client struct {
	port     layer.Port
	outsider stored.Outsider

	mu          sync.Mutex
	memberships map[string]*Membership    // by ID
	receivers   map[datagramSource]string // membership IDs; see receiversOf
	closed      bool
}

// New returns a client that is in no room.
func New(port layer.Port) *Client { return &Client{port: port, memberships: map[string]*Membership{}} }

// Label names a room in errors.
func Label(name string) string { return fmt.Sprintf("room %.200q", name) }

// Options configure a membership. The caller must have validated them.
type Options struct {
	State       json.RawMessage
	DirectLimit int
	Secret      string        // empty for none
	Timeout     time.Duration // 0 for none
	HostEvents  bool
	Observe     bool // ask to be read-only
}

// Join enters a room, and returns when the member list is known.
func (c *Client) Join(ctx context.Context, name string, o Options) (*Membership, error) {
	ctx, cancel := c.port.WithDeadline(ctx)
	defer cancel()
	followsLogin := c.port.Node().Opening
	if !followsLogin {
		if err := c.port.Ready(ctx); err != nil { // the runtime's address is final only then
			return nil, err
		}
	}
	m, err := newMembership(c.port, name, o)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	c.memberships[m.endpoint.Address()] = m
	if c.closed {
		m.end(&layer.Error{Code: layer.Closed, To: Label(name)})
	}
	c.mu.Unlock()
	if followsLogin {
		m.firstInfo.Store(stored.AskInfo(storedRoom(m)))
	}
	go m.registration.run()
	go func() {
		m.sendPackets()
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.memberships, m.endpoint.Address())
	}()
	if followsLogin { // a refusal of the login or the name explains more than the join's own failure
		err = c.port.Ready(ctx)
	}
	if err == nil {
		err = m.awaitJoin(ctx)
	}
	if err != nil {
		go m.Leave(context.Background())
		return nil, err
	}
	if first := m.firstInfo.Load(); first != nil {
		first.Joined()
	}
	return m, nil
}

// Owns reports whether a message was sent by a membership, and not by the application.
func (*Client) Owns(h layer.Header) bool {
	_, service, _ := strings.Cut(strings.TrimPrefix(h.To, "hyperty://"), "/")
	return h.Control == roomwire.PacketCode || h.Control == 0 && (isMemberID(h.From) || service == roomwire.Service)
}

func isMemberID(id string) bool {
	return strings.HasPrefix(id, "runtime://") && strings.HasPrefix(id, runtimeOf(id)+"/rooms/")
}

// Receive passes a one-way packet to the membership that it is addressed to.
func (c *Client) Receive(in *layer.Incoming, done func(bool)) {
	c.mu.Lock()
	m := c.memberships[in.To]
	c.mu.Unlock()
	done(m != nil && m.takePacket(in))
}

// Flush rejects further joins, and delivers the pending messages, states and log entries of all memberships.
func (c *Client) Flush(ctx context.Context) error {
	return c.each(func(m *Membership) error { return m.flush(ctx) })
}

// Leave leaves all rooms.
func (c *Client) Leave(ctx context.Context) {
	_ = c.each(func(m *Membership) error {
		m.depart(ctx)
		return nil
	})
}

// Stop ends all memberships.
func (c *Client) Stop(cause *layer.Error) {
	for _, m := range c.close() {
		m.end(&layer.Error{Code: cause.Code, To: Label(m.name), Err: cause.Err})
	}
}

// close refuses further joins, and returns the memberships.
func (c *Client) close() []*Membership {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	return slices.Collect(maps.Values(c.memberships))
}

// each rejects further joins, runs step concurrently for all memberships, and joins the errors.
func (c *Client) each(step func(*Membership) error) error {
	var group sync.WaitGroup
	all := c.close()
	errs := make([]error, len(all))
	for i, m := range all {
		group.Go(func() { errs[i] = step(m) })
	}
	group.Wait()
	return errors.Join(errs...)
}
