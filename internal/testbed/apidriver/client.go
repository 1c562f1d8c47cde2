package apidriver

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/control"
)

var ctx = context.Background()

// client is one run of a runtime.
type client struct {
	handle    string
	output    func(event any)
	runtime   *host.Runtime
	endpoints sync.Map   // address to *host.Endpoint
	gates     sync.Map   // name to chan struct{}
	posting   sync.Mutex // keeps Posted events in the order of the sends
	watching  sync.WaitGroup
	features  features
}

func (c *client) emit(event control.Event) {
	event.Runtime = c.handle
	c.output(event)
}

func (c *client) gate(name string) chan struct{} {
	gate, _ := c.gates.LoadOrStore(name, make(chan struct{}))
	return gate.(chan struct{})
}

// answer runs a command and emits its Done event.
func (c *client) answer(command control.Command, run func(control.Command, *control.Event) error) {
	done := control.Event{Kind: control.Done, ID: command.ID}
	err := run(command, &done)
	c.emit(withError(done, err))
}

func (c *client) execute(command control.Command, done *control.Event) (err error) {
	switch name := command.Name; command.Op {
	case "connect":
		if err = c.connect(command.Options); err == nil {
			done.To, done.Peer = c.runtime.Address(), c.runtime.URL()
		}
	case "ready":
		return c.runtime.Registered(ctx)
	case "listen":
		c.runtime.Listen(c.onMessage)
	case "register":
		endpoint, err := c.runtime.Register(name, c.onMessage)
		if err != nil {
			return err
		}
		done.To = endpoint.Address()
		c.endpoints.Store(endpoint.Address(), endpoint)
		return endpoint.Registered(ctx)
	case "unregister":
		endpoint, _ := c.endpoints.Load(name)
		endpoint.(*host.Endpoint).Close()
	case "consume":
		if strings.HasPrefix(name, "topic:") {
			_, err = c.runtime.Topic(name).Subscribe(ctx, c.onDelivery)
		} else {
			_, err = c.runtime.Queue(name).Consume(ctx, c.onDelivery)
		}
	case "consumers":
		states, err := c.runtime.Destinations(ctx, name)
		count := 0
		for _, state := range states {
			count += state.Consumers
		}
		done.Body = strconv.Itoa(count)
		return err
	case "unblock":
		close(c.gate(name))
	case "close":
		if c.runtime != nil {
			err = c.runtime.Close()
			c.watching.Wait()
		}
	case "leaks":
		return leaks()
	default:
		return fmt.Errorf("unknown command %q", command.Op)
	}
	return err
}

func (c *client) connect(o control.Options) (err error) {
	options := host.Options{Name: o.Name, Store: o.Store, NoDirect: !o.Direct, Loopback: true}
	if o.Key != "" {
		seed := sha256.Sum256([]byte(o.Key))
		if options.Key, err = identity.FromSeed(seed[:]); err != nil {
			return err
		}
	}
	if o.Trace != "" { // closed by the garbage collector
		if options.Trace, err = os.OpenFile(o.Trace, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600); err != nil {
			return err
		}
	}
	c.features.configure(o, &options)
	if c.runtime, err = host.Connect(ctx, o.URL, options); err != nil {
		return err
	}
	uncollected.Add(1)
	runtime.AddCleanup(c.runtime, func(n int64) { uncollected.Add(n) }, -1)
	c.watching.Go(func() {
		for event := range c.runtime.Events(ctx) {
			switch event := event.(type) {
			case host.Reset:
				c.emit(control.Event{Kind: control.Reset, Peer: event.Peer})
			case host.Gap:
				c.emit(control.Event{Kind: control.Gap, Peer: event.Peer})
			case host.PeerChanged:
				if event.Status == "in-progress" {
					c.emit(control.Event{Kind: control.Dialled, Peer: event.Peer})
				}
			}
		}
	})
	for _, message := range c.runtime.Restored() {
		c.watching.Go(func() {
			_, err := message.Result()
			event := control.Event{Kind: control.Restored, To: message.Draft.To}
			event.Body, _ = message.Draft.Value.(string)
			if answer := message.Answer(); answer != nil {
				event.Body, event.Status = answer.Text(), answer.Code
			}
			c.emit(withError(event, err))
		})
	}
	return nil
}
