package streams

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hyroute/hyroute/host/internal/layer"
)

const (
	// MaxPerSender limits the open streams from one runtime, whichever addresses it uses.
	MaxPerSender = 256
	maxIncoming  = 1024
	// maxQueuedPackets limits the packets for one address that wait in a session's queue. Packets in flight do not
	// count, so the session's window alone sets the rate.
	maxQueuedPackets = 16
	// maxWindow is above the largest session window, so that credit limits only a slow reader.
	maxWindow    = 24 << 20
	sharedWindow = 64 << 20
)

type key struct {
	id     uint64
	sender string // empty for a stream that this runtime sends
}

func (k key) incoming() bool { return k.sender != "" }

// A Handler is called for each offered stream, in a goroutine of its own.
type Handler func(*Incoming) error

// Layer holds the streams of a runtime, and routes packets to them.
type Layer struct {
	port          layer.Port
	public        func(error) error
	handler       atomic.Pointer[Handler]
	incoming      atomic.Int64
	handlers      atomic.Int64 // that are running
	turns, queued limiter

	mu     sync.Mutex
	links  map[key]*link
	closed *layer.Error
	// draining tells senders that there is no room, so they repeat their offers until the next run takes them.
	draining bool
}

// New returns the stream layer of a runtime. public converts an error to the type that the application sees. The layer
// must convert errors itself, because they become the causes of contexts that the application can inspect.
func New(port layer.Port, public func(error) error) *Layer {
	return &Layer{
		port: port, public: public, links: map[key]*link{},
		turns: limiter{slots: MaxPerSender}, queued: limiter{slots: maxQueuedPackets},
	}
}

// Handle sets the handler, which may be nil.
func (ly *Layer) Handle(handler Handler) { ly.handler.Store(&handler) }

// A Transfer is a stream to send.
type Transfer struct {
	From, To string
	Offer    Offer
	Encoded  []byte                  // the offer as JSON
	Source   io.Reader               // an io.ReaderAt, if the offer is resumable
	Progress func(bytes, size int64) // may be nil
	Resumed  func(bytes int64)       // may be nil
	// Reread, if not nil, is called at the end of the source. It returns a reader of the same bytes, which is used to
	// verify that the source has not changed, or nil to skip that check.
	Reread func() io.ReaderAt
}

// Send sends a stream and blocks until it has ended. It returns the number of bytes that arrived, even after a failure.
func (ly *Layer) Send(ctx context.Context, transfer Transfer) (int64, error) {
	var id [8]byte
	rand.Read(id[:]) // never fails
	link := newLink(ly, key{id: binary.BigEndian.Uint64(id[:])}, transfer.From, transfer.To, transfer.Offer)
	s := &outgoing{link: link, reread: transfer.Reread, credited: newWakeup(), progressed: newWakeup()}
	link.onPacket = s.receive
	if ctx.Err() == nil {
		added := ly.add(link)
		if added {
			go s.run(transfer.Encoded, transfer.Source)
		}
	}
	err := s.wait(ctx, transfer)
	return s.arrived.Load(), err
}

// add registers a stream, or ends it and returns false.
func (ly *Layer) add(l *link) bool {
	ly.mu.Lock()
	closed := ly.closed
	full := l.key.incoming() && (ly.draining && l.peer != "" || ly.full(l.peer))
	if closed == nil && !full {
		ly.links[l.key] = l
		if l.key.incoming() {
			ly.incoming.Add(1)
		}
	}
	ly.mu.Unlock()
	if full {
		l.fail("too-many", nil)
	} else if closed != nil {
		l.close(closed)
	}
	return closed == nil && !full
}

// full reports whether another stream from a runtime would exceed a limit. The caller must hold t.mu.
func (ly *Layer) full(peer string) bool {
	all := 0
	same := 0
	for key, l := range ly.links {
		if key.incoming() && !l.ended.Load() {
			all++
			if l.peer == peer {
				same++
			}
		}
	}
	return all >= maxIncoming || same >= MaxPerSender
}

func (ly *Layer) remove(l *link) {
	defer l.release()
	ly.mu.Lock()
	defer ly.mu.Unlock()
	if ly.links[l.key] == l {
		delete(ly.links, l.key)
		if l.key.incoming() {
			ly.incoming.Add(-1)
		}
	}
}

func (ly *Layer) all() []*link {
	ly.mu.Lock()
	defer ly.mu.Unlock()
	return slices.Collect(maps.Values(ly.links))
}

// unreachable is called when a packet of the stream failed has timed out. It fails the streams that are still waiting
// to be offered on the same route, because each of them would otherwise wait for its own timeout in turn.
func (ly *Layer) unreachable(failed *link, err error) {
	for _, l := range ly.all() {
		sameWay := l.local == failed.local && l.remote == failed.remote && l.offer.RelayOnly == failed.offer.RelayOnly
		if sameWay && !l.known.Load() && l.offer.Timeout <= failed.offer.Timeout {
			l.undelivered(err)
		}
	}
}

// window returns the maximum credit of one incoming stream.
func (ly *Layer) window() int64 {
	return min(maxWindow, sharedWindow/max(ly.incoming.Load(), 1))
}

// Owns implements layer.Layer.
func (ly *Layer) Owns(h layer.Header) bool { return h.Control == Code }

// Receive implements layer.Layer. Packets of unknown streams are ignored.
func (ly *Layer) Receive(m *layer.Incoming, done func(taken bool)) {
	var link *link
	packet, ok := Parse(m.Body)
	if ok {
		link = ly.linkOf(m, packet)
	}
	needsPong := false
	if link != nil {
		needsPong = link.receive(packet)
	}
	if !needsPong {
		done(true)
		return
	}
	link.send(Packet{Kind: KindPong}, nil, func(err error) { done(err == nil) })
}

// linkOf finds the stream of a packet, and opens one for an offer.
func (ly *Layer) linkOf(m *layer.Incoming, packet Packet) *link {
	key := key{id: packet.ID}
	if !packet.FromReceiver {
		key.sender = m.From
	}
	ly.mu.Lock()
	link := ly.links[key]
	ly.mu.Unlock()
	if link != nil || packet.Kind != KindOffer || packet.FromReceiver {
		return link
	}
	offer, ok := ParseOffer(packet.Body)
	handler := ly.handler.Load()
	if !ok || handler == nil || *handler == nil {
		return nil
	}
	link = newLink(ly, key, m.To, m.From, offer)
	link.peer = m.Peer
	stream := newIncoming(link, m.User)
	stream.Info = m.Info
	added := ly.add(link)
	if added {
		link.keepAlive()
		ly.handlers.Add(1)
		go func() {
			defer ly.handlers.Add(-1)
			stream.serve(*handler)
		}()
	}
	return link
}

// Busy implements layer.Work.
func (ly *Layer) Busy() bool { return len(ly.all()) > 0 || ly.handlers.Load() > 0 }

// Calls implements layer.Work.
func (ly *Layer) Calls() (calls []any) {
	for _, l := range ly.all() {
		if l.waitsForRoom.Load() {
			calls = append(calls, l)
		}
	}
	return calls
}

// Admit implements layer.Work.
func (ly *Layer) Admit(stalled, _ bool) {
	ly.mu.Lock()
	defer ly.mu.Unlock()
	ly.draining = !stalled
}

// refuse makes new streams fail with cause, and returns the open streams.
func (ly *Layer) refuse(cause *layer.Error) []*link {
	ly.mu.Lock()
	ly.closed = cause
	ly.mu.Unlock()
	return ly.all()
}

// Flush waits up to layer.Grace for handlers that have read their whole stream, because a handler often triggers the
// close just before it returns. It does not wait for other streams, whose own calls report the interruption.
func (ly *Layer) Flush(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer ly.port.After(layer.Grace, cancel)()
	for _, l := range ly.refuse(&layer.Error{Code: layer.Closed}) {
		if l.drained.Load() {
			await(ctx, l.ctx)
		}
	}
	return nil
}

// Leave fails all streams, and waits until their last packets are settled or ctx ends.
func (ly *Layer) Leave(ctx context.Context) {
	links := ly.all()
	ly.Stop(&layer.Error{Code: layer.Closed})
	for _, l := range links {
		await(ctx, l.released)
	}
}

// Stop implements layer.Layer.
func (ly *Layer) Stop(cause *layer.Error) {
	for _, l := range ly.refuse(cause) {
		l.close(cause)
	}
}

func await(limit, event context.Context) {
	select {
	case <-event.Done():
	case <-limit.Done():
	}
}
