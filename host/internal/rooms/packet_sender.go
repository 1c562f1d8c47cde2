package rooms

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/host/internal/rooms/stored"
	"github.com/hyroute/hyroute/internal/roomwire"
)

const (
	confirmTime = 250 * time.Millisecond // how long a leaving member waits for delayed acknowledgements
	uplinkPoll  = time.Second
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
		var packets []*Transmission
		s.monitor.Update(func() { packets = s.state.Publisher.Poll() })
		service, _ := s.locator.current()
		for _, t := range packets {
			s.send(t, service)
		}
	}
}

func (s packetSender) send(t *Transmission, service string) {
	// A packet that expires behind others on a slow link would be sent again from its start.
	backlog := s.uploading.Add(int64(len(t.Packet)))
	deadline := layer.DefaultTimeout + stored.UploadTime(backlog)
	out := layer.Outgoing{
		From: s.endpoint.Address(), To: cmp.Or(t.To, service), Body: t.Packet, Deadline: deadline,
		RelayOnly: t.To == "", Lazy: t.Lazy || t.To == "", // the node's answer carries the acknowledgement
	}
	if !t.OneWay {
		wait := s.request(s.alive, out)
		go func() {
			answer, err := wait()
			s.finish(t, answer, err)
		}()
		return
	}
	var answer roomwire.Answer
	out.Control, out.Until, out.Took = roomwire.PacketCode, s.alive, func(path string) { answer = t.Taken(path) }
	s.port.Send(out, func(err error) { s.finish(t, answer, err) })
}

func (s packetSender) finish(t *Transmission, answer roomwire.Answer, err error) {
	s.uploading.Add(-int64(len(t.Packet)))
	s.monitor.Lock()
	delay := t.Finish(answer, err == nil)
	// A failed one-way packet is resent as a request, whose error has the reason.
	if err != nil && !t.OneWay && blockedBySettings(layer.ErrorOf(err)) {
		s.complain(err)
	}
	s.monitor.Unlock()
	if delay > 0 {
		s.port.After(delay, func() {
			s.monitor.Update(t.Resume)
			putToken(s.due)
		})
	}
	putToken(s.due)
}

// watchUplink reports flush progress while the runtime's uploads may still be crossing a slow link, until ctx ends. It
// renews its estimate only when advanced is set, so a retry buys no time.
func (s packetSender) watchUplink(ctx context.Context, advanced *atomic.Bool) {
	var uploadedBy time.Time
	for {
		layer.Sleep(ctx, s.port, uplinkPoll)
		if ctx.Err() != nil || s.alive.Err() != nil {
			return
		}
		now := s.port.Now()
		renew := advanced.Swap(false)
		if renew {
			uploadedBy = now.Add(stored.UploadTime(s.uploading.Load()))
		}
		if s.port.Node().Connected && now.Add(uplinkPoll).Before(uploadedBy) {
			s.port.Flushes().Progressed()
		}
	}
}

// confirm waits briefly for the acknowledgements that Publisher.Hurry has asked for.
func (s packetSender) confirm(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer s.port.After(confirmTime, cancel)()
	putToken(s.due)
	s.monitor.Await(ctx, func() bool { return s.state.Publisher.Confirmed() || s.alive.Err() != nil })
}
