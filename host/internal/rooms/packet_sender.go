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

// A packetSender posts the packets of a membership's Publisher, and reports their outcomes to the Publisher.
type packetSender struct{ *Membership }

// run posts the packets, in order, until the membership ends.
func (s packetSender) run() {
	defer s.endpoint.Close()
	for {
		select {
		case <-s.due:
		case <-s.alive.Done():
			return
		}
		window := packetWindow(s.port)
		var packets []*Transmission
		s.monitor.Update(func() {
			packets = s.state.Publisher.Poll(s.port, window)
			s.awaitPause()
		})
		service, _ := s.locator.current()
		for _, t := range packets {
			s.send(t, service)
		}
	}
}

// awaitPause makes the unordered values due that nothing supersedes within pauseTime. The caller must hold s.monitor.
func (s packetSender) awaitPause() {
	p := &s.state.Publisher
	last := p.log.last
	if p.awaitsPause || p.log.due == last {
		return
	}
	p.awaitsPause = true
	s.port.After(pauseTime, func() {
		s.monitor.Lock()
		defer s.monitor.Unlock()
		p.awaitsPause = false
		p.log.due = max(p.log.due, last)
		nonblocking.Signal(s.due)
	})
}

func (s packetSender) sendCopies(t *Transmission, out layer.Outgoing) {
	out.Lane = roomwire.EarlyLane
	_, err := s.port.Request(s.alive, out)() // the link delivers the values, and reports failures
	s.monitor.Lock()
	defer s.monitor.Unlock()
	route := &t.link.unordered
	route.copies--
	if err != nil {
		route.refused = route.backlog
	}
	nonblocking.Signal(s.due)
}

func (s packetSender) send(t *Transmission, service string) {
	out := layer.Outgoing{
		From: s.endpoint.Address(), To: cmp.Or(t.To, service), Body: t.Packet, Deadline: layer.DefaultTimeout,
		RelayOnly: t.To == "", Lazy: t.Lazy || t.To == "", // the node's answer carries the acknowledgement
	}
	if t.isCopy {
		go s.sendCopies(t, out)
		return
	}
	if !t.OneWay {
		wait := s.decoded(t.link.sequence.Request(s.alive, s.port, out))
		go func() {
			answer, err := wait()
			s.finish(t, answer, err)
		}()
		return
	}
	var answer roomwire.Answer
	out.Control, out.Until, out.Took = roomwire.PacketCode, s.alive, func(path string) { answer = t.Taken(path) }
	t.link.sequence.Send(s.port, out, func(err error) { s.finish(t, answer, err) })
}

func (s packetSender) finish(t *Transmission, answer roomwire.Answer, err error) {
	s.monitor.Lock()
	t.link.unordered.window.Finish(t, s.port.Now)
	delay := t.Finish(answer, err == nil)
	// A failed one-way packet is resent as a request, whose error has the reason.
	if err != nil && !t.OneWay && blockedBySettings(layer.ErrorOf(err)) {
		s.complain(err)
	}
	s.monitor.Unlock()
	if delay > 0 && t.To != "" && layer.ErrorOf(err).Code == layer.Expired {
		go s.registration.reportSilent(t.To)
	}
	if delay > 0 {
		s.port.After(delay, func() {
			s.monitor.Update(t.Resume)
			nonblocking.Signal(s.due)
		})
	}
	nonblocking.Signal(s.due)
}

// confirm waits briefly for the acknowledgements that Publisher.Hurry has asked for. It also waits for batches that are
// crossing a slow uplink, which they would otherwise cross again on their way to the node.
func (s packetSender) confirm(ctx context.Context) {
	publisher := &s.state.Publisher
	moving := layer.TimeLeft(s.port, time.Time{}, 0) > 0
	done, limit := publisher.Confirmed, confirmTime
	s.monitor.Lock()
	if publisher.Direct() && (moving || publisher.log.unreached > layer.SharedBytes) {
		done = func() bool { return publisher.Flushed() || !publisher.Direct() }
		limit = backlogTime
	}
	s.monitor.Unlock()
	ctx, cancel := layer.WithSlidingTimeout(ctx, s.port, limit)
	defer cancel()
	nonblocking.Signal(s.due)
	s.monitor.Await(ctx, func() bool { return done() || s.alive.Err() != nil })
}
