package fanout

import (
	cryptorand "crypto/rand"
	"errors"
	"math/rand/v2"
	"sync"

	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/runtime/address"
)

// A Socket is one connection of a runtime to this node.
type Socket interface {
	// Write queues a copy of a feed's packet, and never blocks. It reports false if the socket is full or has ended.
	Write(feed uint64, envelope []byte) bool
}

// A Target is one connection of a runtime, to any node. Targets are comparable, and the zero value is no connection.
type Target struct {
	Socket Socket     // nil if the runtime is connected to another node
	Peer   *mesh.Peer // that other node
	Stamp  uint64     // identifies the connection at that node
}

// A Directory knows where runtimes are connected.
type Directory interface {
	Locate(runtime address.Address) Target
	// Gauge returns the gauge of a runtime's latest socket, or nil, and whether that socket is still open.
	Gauge(runtime address.Address) (gauge *pacing.Gauge, connected bool)
	// Stamped returns this node's socket with that stamp, or nil.
	Stamped(stamp uint64) Socket
}

// A Listener learns what became of a feed's packets. Its methods may run on any goroutine, and must not block.
type Listener interface {
	// Reported says that the member has applied all packets up to index.
	Reported(index uint64, prompt bool)
	// Refused says that a packet was not written.
	Refused()
}

// A Feed is the stream of packets to one member.
type Feed struct {
	Number uint64
	Key    []byte // empty in a feed without encryption

	runtime  string
	cipher   *feedwire.Cipher
	listener Listener
}

// A Packet is a part of a feed. Packets that contain the same record must share its memory.
type Packet struct {
	Feed    *Feed
	To      Target
	Index   uint64
	Prompt  bool
	Records [][]byte
}

// A Hub carries the feeds of all rooms, topics and logs of a node. Its methods are safe for concurrent use.
type Hub struct {
	directory Directory
	forwarder *forwarder // nil on a single node
	spaces    sync.Pool  // of *[]byte, in which envelopes are built

	mu    sync.RWMutex
	feeds map[uint64]*Feed // by number
}

// New returns a hub. m is nil on a single node, and must not have started otherwise.
func New(directory Directory, m *mesh.Mesh) (h *Hub, err error) {
	h = &Hub{directory: directory, feeds: map[uint64]*Feed{}}
	h.spaces.New = func() any { return new([]byte) }
	if m != nil {
		h.forwarder, err = newForwarder(h, m)
	}
	return h, err
}

// Open begins a feed to a runtime. The caller must Close it.
func (h *Hub) Open(runtime address.Address, encrypted bool, listener Listener) *Feed {
	f := &Feed{runtime: runtime.String(), listener: listener}
	if encrypted {
		f.Key = make([]byte, feedwire.KeySize)
		cryptorand.Read(f.Key) // never fails
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	// The number is random because a runtime may have feeds from several nodes.
	for f.Number == 0 || h.feeds[f.Number] != nil {
		f.Number = rand.Uint64N(feedwire.MaxNumber)
	}
	h.feeds[f.Number] = f
	return f
}

// Close ends a feed.
func (h *Hub) Close(f *Feed) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.feeds, f.Number)
}

// Locate returns a runtime's current connection. It returns the zero Target if the runtime has none, or is at a node
// that cannot write feeds.
func (h *Hub) Locate(runtime address.Address) Target {
	target := h.directory.Locate(runtime)
	if target.Peer != nil && h.forwarder.keys.of(target.Peer) == nil {
		return Target{}
	}
	return target
}

// Gauge returns the gauge of a runtime's latest socket, and whether that socket is still open.
func (h *Hub) Gauge(runtime address.Address) (gauge *pacing.Gauge, connected bool) {
	return h.directory.Gauge(runtime)
}

// Send writes packets, or passes them to the nodes of their members. Calls for the same feed must not overlap.
func (h *Hub) Send(packets []Packet) {
	if h.forwarder != nil {
		h.forwarder.send(packets) // first, so that the other nodes write while this one does
	}
	for _, p := range packets {
		if p.To.Socket == nil {
			continue
		}
		if p.Feed.cipher == nil { // an idle feed saves its memory
			p.Feed.cipher, _ = feedwire.NewCipher(p.Feed.Key) // the size is right
		}
		header := feedwire.Header{Feed: p.Feed.Number, Index: p.Index, Prompt: p.Prompt}
		written := h.write(p.To.Socket, p.Feed.cipher, header, p.Records)
		if !written {
			p.Feed.listener.Refused()
		}
	}
}

func (h *Hub) write(to Socket, cipher *feedwire.Cipher, header feedwire.Header, records [][]byte) bool {
	space := h.spaces.Get().(*[]byte)
	defer h.spaces.Put(space)
	*space = cipher.Seal(*space, header, records)
	return to.Write(header.Feed, *space)
}

// Report handles a FEED envelope from a runtime that is connected to this node. A report for a feed that has ended, or
// that belongs to another runtime, is ignored.
func (h *Hub) Report(runtime string, envelope []byte) error {
	header, size, err := feedwire.ReadHeader(envelope)
	switch {
	case err != nil:
		return err
	case size != len(envelope):
		return errors.New("FEED: a client may send only the header")
	case header.Origin == 0:
		h.reported(runtime, header)
	case h.forwarder != nil:
		h.forwarder.sendReport(runtime, header)
	}
	return nil
}

func (h *Hub) reported(runtime string, header feedwire.Header) {
	if f := h.find(header.Feed); f != nil && f.runtime == runtime {
		f.listener.Reported(header.Index, header.Prompt)
	}
}

func (h *Hub) find(number uint64) *Feed {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.feeds[number]
}
