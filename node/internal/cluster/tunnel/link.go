package tunnel

import (
	"context"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
)

// A frame is one NATS message: its kind, its number on the link, a stream id (8 bytes each, big-endian), a payload.
const (
	kindPing   byte = iota // payload: bytes received on the link so far
	kindOpen               // payload: a request as JSON
	kindPart               // bytes that do not end a message
	kindData               // bytes that end a message
	kindCredit             // payload: bytes that the stream may send in addition
	kindEOF                // the sender writes no more
	kindClose              // the sender neither writes nor reads any more
)

const (
	headerSize   = 17
	maxChunk     = 32 << 10
	streamWindow = 256 << 10
	linkWindow   = 4 << 20 // far below the backlog at which NATS drops a connection
	pingInterval = 500 * time.Millisecond
)

// A Link is one end of the connection between two nodes.
type Link struct {
	conn       *natsconn.Conn
	own, peer  string                // subjects
	accept     func(*stream, []byte) // nil on the dialling end
	ctx        context.Context
	cancel     context.CancelFunc
	streams    sync.Map // *stream by id
	lastStream atomic.Uint64
	silence    atomic.Int64 // in ping intervals

	expected uint64 // number of the next frame; only receive uses it
	received atomic.Uint64

	mu          sync.Mutex
	room        sync.Cond
	frame       []byte
	number      uint64
	sent, acked uint64
}

func newLink(ctx context.Context, conn *natsconn.Conn, own, peer string, timeout time.Duration) *Link {
	l := &Link{conn: conn, own: own, peer: peer}
	l.room.L = &l.mu
	l.ctx, l.cancel = context.WithCancel(context.Background())
	go l.keepAlive(ctx, int64(timeout/pingInterval))
	return l
}

// subscribe sets no limit on pending messages, because the windows bound them.
func subscribe(conn *nats.Conn, subject string, handle nats.MsgHandler) (*nats.Subscription, error) {
	subscription, err := conn.Subscribe(subject, handle)
	if err != nil {
		return nil, err
	}
	return subscription, subscription.SetPendingLimits(-1, -1)
}

func (l *Link) keepAlive(ctx context.Context, limit int64) {
	defer l.Close()
	for ticks := time.Tick(pingInterval); l.silence.Add(1) <= limit; l.ping() {
		select {
		case <-ticks:
		case <-ctx.Done():
			return
		case <-l.ctx.Done():
			return
		}
	}
}

// maxChunk returns the largest payload of a frame. It is not cached, because the connection may move to a server with
// another max_payload.
func (l *Link) maxChunk() int { return max(1, min(maxChunk, int(l.conn.NATS.MaxPayload())-headerSize)) }

func (l *Link) ping() { l.send(kindPing, 0, binary.BigEndian.AppendUint64(nil, l.received.Load())) }

// Ended says whether the link has failed or was closed.
func (l *Link) Ended() bool { return l.ctx.Err() != nil }

// Close ends the link and its streams, at both ends.
func (l *Link) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx.Err() == nil {
		_ = l.conn.NATS.PublishRequest(l.peer, l.own, nil) // failing that, the peer notices the silence
	}
	l.cancel()
	l.room.Broadcast()
}

// send publishes a frame. If the frame has client data, send first waits for the link's window. A failure ends the
// link.
func (l *Link) send(kind byte, id uint64, payload []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for (kind == kindPart || kind == kindData) && l.sent-l.acked >= linkWindow && l.ctx.Err() == nil {
		l.room.Wait()
	}
	if l.ctx.Err() != nil {
		return
	}
	l.frame = binary.BigEndian.AppendUint64(append(l.frame[:0], kind), l.number)
	l.frame = append(binary.BigEndian.AppendUint64(l.frame, id), payload...)
	l.number++
	l.sent += uint64(len(l.frame))
	if err := l.conn.NATS.PublishRequest(l.peer, l.own, l.frame); err != nil {
		l.conn.Logger.Warn("forwarding clients between nodes failed; they must reconnect", "error", err)
		l.cancel()
	}
}

func numbered(frame []byte, number uint64) bool {
	return len(frame) >= headerSize && binary.BigEndian.Uint64(frame[1:]) == number
}

// receive handles a frame, and never waits for a client. An empty message ends the link: it is the peer's Close, or
// NATS's "no responders" status.
func (l *Link) receive(m *nats.Msg) {
	if !numbered(m.Data, l.expected) || l.ctx.Err() != nil {
		l.Close()
		return
	}
	l.expected++
	l.silence.Store(0)
	size := uint64(len(m.Data))
	received := l.received.Add(size)
	if received%(linkWindow/4) < size {
		l.ping()
	}
	switch kind, id, payload := m.Data[0], binary.BigEndian.Uint64(m.Data[9:]), m.Data[headerSize:]; {
	case (kind == kindPing || kind == kindCredit) && len(payload) != 8:
		l.Close()
	case kind == kindPing:
		l.mu.Lock()
		l.acked = max(l.acked, binary.BigEndian.Uint64(payload))
		l.room.Broadcast()
		l.mu.Unlock()
	case kind == kindOpen && l.accept != nil:
		l.accept(newStream(l, id), payload)
	default:
		if s, ok := l.streams.Load(id); ok {
			s.(*stream).receive(kind, payload)
		}
	}
}
