package node

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/internal/lag"
	"github.com/hyroute/hyroute/runtime/message"
)

// GraceExtension returns how much later the grace period begins for a client that has been missing since a time. It is
// 0 unless the node has been paused or overloaded, and at most a minute.
func (n *Node) GraceExtension(since time.Time) time.Duration { return n.lag.extension(since) }

// A lagMeter times the queues in which a returning client waits: admission, and the input of the node's own runtimes.
type lagMeter struct {
	node  *Node
	url   string // the sender of probes
	watch lag.Watch

	mu       sync.Mutex
	services map[*client]uint64 // the node's own runtimes, and how many frames each is known to have handled
	lastID   uint64
	probes   map[uint64]lagProbe // those that somebody waits for, by ID
}

// A lagProbe is a request to a runtime of the node. Nothing listens at its address, so the runtime's core answers it,
// after all that came before.
type lagProbe struct {
	service *client
	frames  uint64 // queued for the service before the probe
	ended   chan struct{}
}

func newLagMeter(n *Node) *lagMeter {
	return &lagMeter{
		node:     n,
		url:      "domain://msg-node." + n.config.Domain + "/lag",
		services: map[*client]uint64{},
		probes:   map[uint64]lagProbe{},
	}
}

func (m *lagMeter) extension(since time.Time) time.Duration { return m.watch.Extension(since) }

// run measures the lag until ctx ends.
func (m *lagMeter) run(ctx context.Context) {
	pause := time.NewTimer(lag.Interval)
	defer pause.Stop()
	for {
		m.watch.Mark()
		pause.Reset(lag.Interval)
		select {
		case <-pause.C:
		case <-ctx.Done():
			return
		}
		m.node.admission.awaitUpgrade(ctx)
		m.awaitServices(lag.MaxExtension)
	}
}

// awaitServices returns when the node's own runtimes have handled the frames that wait for them now, or after limit.
func (m *lagMeter) awaitServices(limit time.Duration) {
	deadline := time.Now().Add(limit)
	for _, service := range m.busyServices() {
		id, ended := m.sendProbe(service)
		select {
		case <-ended:
		case <-time.After(time.Until(deadline)):
		case <-m.node.tasks.done():
		}
		m.mu.Lock()
		delete(m.probes, id)
		m.mu.Unlock()
	}
}

func (m *lagMeter) busyServices() []*client {
	m.mu.Lock()
	defer m.mu.Unlock()
	idle := func(service *client) bool { return service.out.frameCount() == m.services[service] }
	return slices.DeleteFunc(slices.Collect(maps.Keys(m.services)), idle)
}

func (m *lagMeter) sendProbe(service *client) (id uint64, ended <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lastID++
	probe := lagProbe{service: service, frames: service.out.frameCount(), ended: make(chan struct{})}
	request := message.Envelope{ID: m.lastID, Type: message.Read, From: m.url, To: service.url() + "/lag"}
	result := service.out.text(request.Append(nil))
	if result == taken {
		m.probes[m.lastID] = probe
	} else {
		close(probe.ended)
	}
	return m.lastID, probe.ended
}

// answered takes a client's response to a service of the node, which may be that to a probe.
func (m *lagMeter) answered(c *client, response *message.Envelope) {
	m.mu.Lock()
	defer m.mu.Unlock()
	probe := m.probes[response.ID]
	if probe.service == c && response.To == m.url {
		m.services[c] = probe.frames
		close(probe.ended)
		delete(m.probes, response.ID)
	}
}

func (m *lagMeter) addService(c *client) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.services[c] = 0
}

// removeService forgets a runtime whose send buffer has ended, and ends its probes.
func (m *lagMeter) removeService(c *client) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.services, c)
	for id, probe := range m.probes {
		if probe.service == c {
			close(probe.ended)
			delete(m.probes, id)
		}
	}
}
