package rooms

import (
	"cmp"
	"context"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/internal/nonblocking"
	"github.com/hyroute/hyroute/internal/roomwire"
)

const (
	confirmTime = 250 * time.Millisecond // how long a leaving member waits for delayed acknowledgements
	backlogTime = 2 * time.Second        // how long it waits for a sign that its uplink delays large batches
)

// sendPackets posts the Publisher's packets, in order, until the membership ends. The Publisher gets their outcomes.
func (m *Membership) sendPackets() {
	defer m.endpoint.Close()
	for {
		select {
		case <-m.due:
		case <-m.alive.Done():
			return
		}
		window := packetWindow(m.port)
		var packets []*Transmission
		m.monitor.Update(func() {
			packets = m.state.Publisher.Poll(m.port, window)
			m.awaitPause()
		})
		service, _ := m.locator.current()
		for _, t := range packets {
			m.sendPacket(t, service)
		}
	}
}

// awaitPause makes the unordered values due that nothing supersedes within pauseTime. The caller must hold m.monitor.
func (m *Membership) awaitPause() {
	p := &m.state.Publisher
	last := p.log.last
	if p.awaitsPause || p.log.due == last {
		return
	}
	p.awaitsPause = true
	m.port.After(pauseTime, func() {
		m.monitor.Lock()
		defer m.monitor.Unlock()
		p.awaitsPause = false
		p.log.due = max(p.log.due, last)
		nonblocking.Signal(m.due)
	})
}

func (m *Membership) sendCopies(t *Transmission, out layer.Outgoing) {
	out.Lane = roomwire.EarlyLane
	_, err := m.port.Request(m.alive, out)() // the link delivers the values, and reports failures
	m.monitor.Lock()
	defer m.monitor.Unlock()
	route := &t.link.unordered
	route.copies--
	if err != nil {
		route.refused = route.backlog
	}
	nonblocking.Signal(m.due)
}

func (m *Membership) sendPacket(t *Transmission, service string) {
	out := layer.Outgoing{
		From: m.endpoint.Address(), To: cmp.Or(t.To, service), Body: t.Packet, Deadline: layer.DefaultTimeout,
		RelayOnly: t.To == "", Lazy: t.Lazy || t.To == "", // the node's answer carries the acknowledgement
	}
	if t.isCopy {
		go m.sendCopies(t, out)
		return
	}
	if !t.OneWay {
		wait := m.decoded(t.link.sequence.Request(m.alive, m.port, out))
		go func() {
			answer, err := wait()
			m.finishPacket(t, answer, err)
		}()
		return
	}
	var answer roomwire.Answer
	out.Control, out.Until, out.Took = roomwire.PacketCode, m.alive, func(path string) { answer = t.Taken(path) }
	t.link.sequence.Send(m.port, out, func(err error) { m.finishPacket(t, answer, err) })
}

func (m *Membership) finishPacket(t *Transmission, answer roomwire.Answer, err error) {
	m.monitor.Lock()
	t.link.unordered.window.Finish(t, m.port.Now)
	delay := t.Finish(answer, err == nil)
	// A failed one-way packet is resent as a request, whose error has the reason.
	if err != nil && !t.OneWay && blockedBySettings(layer.ErrorOf(err)) {
		m.complain(err)
	}
	m.monitor.Unlock()
	if delay > 0 && t.To != "" && layer.ErrorOf(err).Code == layer.Expired {
		go m.registration.reportSilent(t.To)
	}
	if delay > 0 {
		m.port.After(delay, func() {
			m.monitor.Update(t.Resume)
			nonblocking.Signal(m.due)
		})
	}
	nonblocking.Signal(m.due)
}

// awaitConfirmations waits briefly for the acknowledgements that Publisher.Hurry has asked for. It also waits for
// batches that are crossing a slow uplink, which they would otherwise cross again on their way to the node.
func (m *Membership) awaitConfirmations(ctx context.Context) {
	publisher := &m.state.Publisher
	moving := layer.TimeLeft(m.port, time.Time{}, 0) > 0
	done, limit := publisher.Confirmed, confirmTime
	m.monitor.Lock()
	if publisher.Direct() && (moving || publisher.log.unreached > layer.SharedBytes) {
		done = func() bool { return publisher.Flushed() || !publisher.Direct() }
		limit = backlogTime
	}
	m.monitor.Unlock()
	ctx, cancel := layer.WithSlidingTimeout(ctx, m.port, limit)
	defer cancel()
	nonblocking.Signal(m.due)
	m.monitor.Await(ctx, func() bool { return done() || m.alive.Err() != nil })
}
