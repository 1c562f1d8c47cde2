package streams

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
)

const (
	pingInterval = 2 * time.Second
	// dataQueueTime is added to the deadline of data packets, which may be queued for a long time on a slow path.
	// Pings, not this deadline, detect a lost peer.
	dataQueueTime = 5 * time.Minute
	// maxSilence is how long a sender may ignore a ping while another stream waits for its partial file.
	maxSilence = 3 * time.Second
	// minBody is the smallest size of data packets. Smaller ones would add much in headers and acknowledgements.
	minBody      = 8 << 10
	maxAbortText = 1000

	interrupted layer.Code = "interrupted"
)

var failures = map[string]struct {
	code layer.Code
	text string
}{
	"no-streams":    {layer.NoListener, "the receiver does not accept streams"},
	"declined":      {"declined", "the receiver refused the stream"},
	"too-many":      {layer.TooMany, "the receiver has too many open streams"},
	"cancelled":     {interrupted, "the stream was cancelled"},
	"peer-lost":     {interrupted, "the other end of the stream was lost"},
	"source-failed": {interrupted, "the sender cannot read its source"},
	"size-mismatch": {interrupted, "the length differs from the stated size"},
	"protocol":      {interrupted, "invalid stream packet"},
}

var errFinished = errors.New("host: the stream has finished")

// A link is one end of a stream's connection. It sends packets, checks that the peer is alive, and ends exactly once.
// No method except probe blocks, so the others may be called on the loop.
type link struct {
	peer     string // incoming streams only: the sender's runtime, or empty for this runtime
	owner    *Layer
	key      key
	local    string
	remote   string
	offer    Offer
	onPacket func(Packet) // handles the packets that are specific to the sender or the receiver

	ctx      context.Context // its cause is the outcome
	cancel   context.CancelCauseFunc
	released context.Context // ends when the last packet is settled
	release  func()
	ended    atomic.Bool
	known    atomic.Bool // the peer has been offered the stream, and had room for it
	heard    atomic.Uint64
	direct   atomic.Bool // the latest packet did not take the relay
	drained  atomic.Bool // the receiver has read everything
	inDoubt  atomic.Bool // the sender has sent everything, so the receiver may succeed even if this end fails

	waitsForRoom atomic.Bool // the peer has turned the offer away, and has not accepted it since
}

func newLink(owner *Layer, key key, local, remote string, offer Offer) *link {
	l := &link{owner: owner, key: key, local: local, remote: remote, offer: offer}
	l.ctx, l.cancel = context.WithCancelCause(context.Background())
	l.released, l.release = context.WithCancel(context.Background())
	l.known.Store(key.incoming())
	return l
}

// send posts a packet, and fails the stream if the packet is not delivered. left is called as the packet leaves the
// session's queue, and settled receives the outcome. Both may be nil.
func (l *link) send(packet Packet, left func(), settled func(error)) {
	packet.ID = l.key.id
	packet.FromReceiver = l.key.incoming()
	m := layer.Outgoing{
		From: l.local, To: l.remote, Body: packet.Header(), Tail: packet.Body, Control: Code,
		Lane: "hyroute.stream-control", Deadline: l.offer.timeout(), RelayOnly: l.offer.RelayOnly,
		Automatic: packet.FromReceiver && packet.Kind != KindCredit, // credit shows that the application has accepted
	}
	if left != nil {
		m.Left = func(bool) { left() }
	}
	m.Took = func(path string) { l.direct.Store(path != "relay") }
	if packet.Kind == KindData || packet.Kind == KindEnd || packet.Kind == KindHash {
		m.Lane = "hyroute.stream"
		m.Deadline += dataQueueTime
	}
	late := l.owner.port.Now().Add(m.Deadline / 2)
	l.owner.port.Send(m, func(err error) {
		if err != nil {
			if l.owner.port.Now().After(late) {
				l.owner.unreachable(l, err)
			}
			l.undelivered(err)
		}
		if settled != nil {
			settled(err)
		}
	})
}

// bodySize returns the size of a data packet. On a slow uplink it is small, so that both ends see progress.
func (l *link) bodySize() int {
	if l.direct.Load() {
		return MaxBody
	}
	return min(max(l.owner.port.Progress().PacketSize(), minBody), MaxBody)
}

func (l *link) undelivered(err error) {
	if code := layer.ErrorOf(err).Code; code == layer.UnsupportedPayload {
		err = l.failure("no-streams", nil)
	} else if l.heard.Load() > 0 && code != layer.Closed {
		err = l.failure("peer-lost", l.owner.public(err))
	}
	l.end(err, nil)
}

// ask sends an offer or a ping. It calls answered if the peer responds, and otherwise ends the stream. A peer that
// knows the stream responds before it acknowledges the packet; any other peer only acknowledges it.
func (l *link) ask(packet Packet, left, answered func()) {
	heard := l.heard.Load()
	l.send(packet, left, func(error) {
		switch {
		case l.heard.Load() > heard:
			answered()
		case packet.Kind == KindOffer:
			l.end(l.failure("no-streams", nil), nil)
		default:
			l.end(l.failure("peer-lost", errors.New("it restarted or gave up")), nil)
		}
	})
}

// keepAlive pings the peer whenever it is silent.
func (l *link) keepAlive() {
	heard := l.heard.Load()
	l.owner.port.After(pingInterval, func() {
		switch {
		case l.ended.Load():
		case l.heard.Load() > heard:
			l.keepAlive()
		default:
			l.ask(Packet{Kind: KindPing}, nil, l.keepAlive)
		}
	})
}

// probe pings the peer, blocks until the result is known, and reports whether the peer is alive. A peer that is silent
// for maxSilence ends the stream, regardless of the stream's timeout.
func (l *link) probe() bool {
	waiting, answered := context.WithCancel(l.ctx)
	defer answered()
	if !l.ended.Load() {
		l.ask(Packet{Kind: KindPing}, nil, answered)
	}
	// The pong may be queued behind data, so any packet extends the wait. Data alone proves nothing, because the peer
	// may have died since sending it.
	for waiting.Err() == nil && l.owner.port.Context().Err() == nil {
		heard := l.heard.Load()
		layer.SlidingSleep(waiting, l.owner.port, maxSilence)
		if waiting.Err() == nil && l.heard.Load() == heard {
			l.fail("peer-lost", errors.New("it was silent when the file was offered again"))
		}
	}
	return !l.ended.Load()
}

// receive handles a packet, and reports whether it needs a pong.
func (l *link) receive(packet Packet) bool {
	l.heard.Add(1)
	if packet.Kind == KindCredit {
		l.waitsForRoom.Store(false)
	}
	switch {
	case packet.Kind == KindOffer || packet.Kind == KindPing:
		return true
	case packet.Kind == KindAbort:
		abort := Abort{Reason: "protocol"}
		cause := json.Unmarshal(packet.Body, &abort)
		if abort.Text != "" {
			cause = errors.New(abort.Text)
		}
		if abort.Reason == "too-many" && !l.key.incoming() {
			l.waitsForRoom.Store(true)
			l.known.Store(false) // the sender offers it again
			break
		}
		l.inDoubt.Store(false)
		l.end(l.failure(abort.Reason, cause), nil)
	case !l.ended.Load():
		l.onPacket(packet)
	}
	return false
}

// fail ends the stream with the same error at both ends.
func (l *link) fail(reason string, cause error) {
	text := ""
	if cause != nil {
		text = cause.Error()
	}
	l.abort(reason, text, l.failure(reason, cause))
}

// abort ends the stream locally with err, and sends the reason and text to the peer.
func (l *link) abort(reason, text string, err error) {
	abort := Abort{Reason: reason, Text: text[:min(len(text), maxAbortText)]}
	body, _ := json.Marshal(abort) // strings always encode
	l.end(err, &Packet{Kind: KindAbort, Body: body})
}

// close ends the stream because its runtime is closing.
func (l *link) close(cause *layer.Error) {
	err := *cause
	err.To = l.remote
	err.Maybe = l.inDoubt.Load()
	l.abort("peer-lost", "it was closed", &err)
}

func (l *link) failure(reason string, cause error) *layer.Error {
	known := failures[reason]
	err := errors.New(cmp.Or(known.text, reason))
	if cause != nil {
		err = fmt.Errorf("%w: %w", err, cause)
	}
	code := cmp.Or(known.code, interrupted)
	return &layer.Error{Code: code, Reason: reason, To: l.remote, Maybe: l.inDoubt.Load(), Err: err}
}

// end sets the outcome and sends the last packet, if there is one. Only the first call has an effect. The link keeps
// answering pings until the last packet is settled.
func (l *link) end(outcome error, last *Packet) {
	if l.ended.Swap(true) {
		return
	}
	if last == nil || !l.known.Load() {
		l.owner.remove(l)
	} else {
		l.send(*last, nil, func(error) { l.owner.remove(l) })
	}
	l.cancel(l.owner.public(outcome))
}
