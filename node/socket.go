package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
)

// A socket reads, writes, pings and closes a client's WebSocket. A goroutine writes while there is something to write.
type socket struct {
	client  *client
	conn    *websocket.Conn
	tcp     *corkedConn
	out     *sendBuffer
	written sync.WaitGroup // done when the writer has ended for good

	heard     atomic.Bool // something came since the last tick
	gone      atomic.Bool
	announces atomic.Bool  // the client wants to be told of a large message before that comes
	served    atomic.Int64 // when the node's own runtime last sent it a small frame, since started
	ticker    *time.Timer
	closing   atomic.Pointer[closeFrame]

	// Only the reading goroutine touches these.
	in         *buffer
	lastSize   int // of a message; the next one is likely to be as large
	heartbeats sync.Once
}

func newSocket(c *client, conn *websocket.Conn, tcp *corkedConn) (*socket, *sendBuffer) {
	s := &socket{client: c, conn: conn, tcp: tcp}
	s.out = newSendBuffer(&c.node.config.Limits, c.node.config.Budget, s.write)
	s.written.Add(1)
	return s, s.out
}

// closeFrame is how a socket ends that the node closes.
type closeFrame struct {
	code   websocket.StatusCode
	reason string
	force  *time.Timer
}

// read passes on what the client sends until the socket ends.
func (s *socket) read() error {
	c := s.client
	s.ticker = time.AfterFunc(math.MaxInt64, s.tick) // assigned before it can fire
	s.ticker.Reset(c.node.config.Limits.PingEvery)
	for {
		kind, err := s.receive()
		if err != nil {
			s.gone.Store(true)
			s.ticker.Stop()
			s.releaseInput()
			return err
		}
		if s.closing.Load() != nil {
			continue
		}
		switch {
		case kind == websocket.MessageBinary:
			c.relay.envelope(s.in.bytes)
		case !utf8.Valid(s.in.bytes):
			s.closeWith(websocket.StatusInvalidFramePayloadData, "text is not UTF-8")
		default:
			c.router.handle(s.in.bytes)
		}
	}
}

// receive reads one message into s.in. It holds no buffer while it waits for one.
func (s *socket) receive() (websocket.MessageType, error) {
	c := s.client
	s.releaseInput()
	limit := c.node.config.Limits.Message
	if c.login.Load() == nil && !c.node.config.Auth.AllowsAnonymous() {
		limit = min(limit, maxBeforeLogin)
	}
	s.conn.SetReadLimit(int64(limit))
	kind, reader, err := s.conn.Reader(context.Background())
	if err != nil {
		return 0, err
	}
	if s.growInput(min(s.lastSize+1, maxReadGuess)) != nil {
		s.in = borrow(minBuffer)
	}
	for {
		if size := len(s.in.bytes); size == cap(s.in.bytes) {
			if err := s.growInput(2 * size); err != nil {
				return 0, err
			}
		}
		b := s.in.bytes
		n, err := reader.Read(b[len(b):cap(b)])
		s.in.bytes = b[:len(b)+n]
		if !s.heard.Load() { // for each part, since a large message can take long on a slow link
			s.heard.Store(true)
		}
		if err == io.EOF {
			s.lastSize = len(s.in.bytes)
			return kind, nil
		}
		if err != nil {
			return 0, err
		}
	}
}

func (s *socket) growInput(size int) error {
	c := s.client
	held := cap(s.in.data())
	cost := bufferCost(bufferSize(size)) - bufferCost(held)
	if c.internal.Load() {
		c.node.config.Budget.Charge(budget.Buffers, cost)
	} else if err := c.node.config.Budget.Reserve(budget.Buffers, cost, held); err != nil {
		return err
	}
	s.in = s.in.grow(size)
	return nil
}

func (s *socket) releaseInput() {
	releaseCharged(s.client.node.config.Budget, s.in)
	s.in = nil
}

// write writes until the queue is empty. When the queue has ended it closes the socket.
func (s *socket) write() {
	c := s.client
	for more := true; more; {
		var batch *buffer
		if batch, more = s.out.take(); batch == nil && more {
			return
		}
		s.tcp.cork()
		unwritten, err := s.writeRecords(batch.data())
		if err == nil {
			err = s.tcp.uncork()
		}
		lost := countText(unwritten)
		releaseCharged(c.node.config.Budget, batch)
		if err != nil {
			c.node.config.Drops.Add(drops.Offline, c.url(), lost+s.out.end(true))
			s.tcp.Close()
			break
		}
	}
	if f := s.closing.Load(); f != nil {
		s.conn.Close(f.code, f.reason)
	}
	s.written.Done()
}

func (s *socket) writeRecords(records []byte) (unwritten []byte, err error) {
	for len(records) > 0 {
		kind, payload, rest := nextRecord(records)
		if kind == websocket.MessageText && len(payload) > announceAbove && s.announces.Load() {
			if err := s.conn.Write(context.Background(), kind, sizeNotice(len(payload))); err != nil {
				return records, err
			}
		}
		if err := s.conn.Write(context.Background(), kind, payload); err != nil {
			return records, err
		}
		s.out.wrote(len(records) - len(rest))
		records = rest
	}
	return nil, nil
}

// tick pings a silent client and cuts it off if it does not answer: it would not answer a close either.
func (s *socket) tick() {
	c := s.client
	if s.gone.Load() || !c.node.tasks.enter() {
		return
	}
	defer c.node.tasks.leave()
	c.settings.renew() // before the next tick can start, which would renew the same again
	s.ticker.Reset(c.node.config.Limits.PingEvery)
	if s.heard.Swap(false) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.node.config.Limits.PingLimit)
	defer cancel()
	if err := s.conn.Ping(ctx); err != nil && s.closing.Load() == nil && !s.heard.Load() {
		s.tcp.Close()
	}
}

// closeWith has the socket closed with a code, after what waits to be written. It ignores further input.
func (s *socket) closeWith(code websocket.StatusCode, reason string) {
	c := s.client
	reason = strings.ToValidUTF8(reason[:min(len(reason), maxCloseReason)], "")
	f := &closeFrame{code, reason, time.AfterFunc(c.node.config.Limits.CloseLimit, func() { s.tcp.Close() })}
	if !s.closing.CompareAndSwap(nil, f) {
		f.force.Stop()
		return
	}
	c.node.config.Drops.Add(dropSlowClient, c.url(), s.out.end(code == closeTooSlow))
}

// end waits for the last writes, after read has returned err.
func (s *socket) end(err error) {
	if errors.Is(err, websocket.ErrMessageTooBig) {
		// Closing without reading on would reset the connection, and the close code would be lost.
		s.closeWith(websocket.StatusMessageTooBig, "message too big")
	} else if errors.Is(err, budget.ErrExceeded) {
		s.closeWith(websocket.StatusTryAgainLater, err.Error())
	} else if s.closing.Load() == nil {
		s.client.node.config.Drops.Add(drops.Offline, s.client.url(), s.out.end(true))
		s.tcp.Close()
	}
	s.written.Wait()
	s.conn.CloseNow()
	if f := s.closing.Load(); f != nil {
		f.force.Stop()
	}
}

// send puts a message into the client's queue, and says whether it is there.
func (s *socket) send(text []byte) bool {
	c := s.client
	verdict := s.out.text(text)
	switch {
	case verdict == taken:
		return true
	case verdict == ended:
	case verdict == overBudget:
		c.node.config.Drops.Add(drops.MemoryLimit, c.url(), 1)
		s.closeWith(websocket.StatusTryAgainLater, errMemory.Error())
	case c.internal.Load(): // a flood from one client must not disconnect the queue service
		c.node.config.Drops.Add(dropSlowClient, c.url(), 1)
	default:
		c.node.config.Logger.Info("client is too slow", "runtime", c.url(), "limit", "limits.sendBuffer")
		c.node.counters.slowClients.Add(1)
		c.node.config.Drops.Add(dropSlowClient, c.url(), 1)
		s.closeWith(closeTooSlow, "too slow")
	}
	return false
}

const (
	maxInline    = 4 << 10          // bytes that a sender's goroutine writes itself; below minUncopied, so they are gathered
	maxWebSocket = 14               // bytes of a WebSocket frame's header
	fanOutPause  = time.Millisecond // frames that follow each other sooner are worth gathering
)

var started = time.Now()

// sendFrame queues a session frame of another client. If that came by itself, the caller's goroutine writes it.
func (s *socket) sendFrame(from *client, f []byte) verdict {
	single := from.internal.Load() && from.socket.fansOut(s) || from.socket.readSingle()
	claimed := single && s.tcp.canTry() && s.out.claim()
	verdict := s.out.frame(from.session.Load().route, from.user(), f)
	if claimed {
		s.writeInline()
	}
	return verdict
}

// readSingle reports whether the message being handled came by itself. In a burst, writer goroutines gather more frames
// for each system call.
func (s *socket) readSingle() bool {
	size := len(s.in.data())
	return size <= maxInline && s.tcp.drained(size+maxWebSocket)
}

// fansOut reports whether the message being handled, of the node's own runtime, is one of a few small ones that go to
// different clients, as a room's copies do. A writer goroutine for each would gather nothing.
func (s *socket) fansOut(to *socket) bool {
	if len(s.in.data()) > maxInline || s.tcp.backlogged() {
		return false
	}
	now := int64(time.Since(started))
	return now-to.served.Swap(now) > int64(fanOutPause)
}

// writeInline writes the queue in the caller's goroutine, which has claimed it. It never waits for the client: a writer
// goroutine takes over whatever does not leave at once.
func (s *socket) writeInline() {
	c := s.client
	if s.tcp.tryCork() {
		if batch := s.out.takeAtMost(2 * maxInline); batch != nil {
			if unwritten, err := s.writeRecords(batch.data()); err != nil {
				c.node.config.Drops.Add(drops.Offline, c.url(), countText(unwritten))
				s.tcp.Close()
			}
			releaseCharged(c.node.config.Budget, batch)
		}
		if s.tcp.tryUncork() && s.out.unclaim() {
			return
		}
	}
	go func() {
		if s.tcp.uncork() != nil {
			s.tcp.Close()
		}
		s.write()
	}()
}

// announceAbove is the size of a JSON message that can pass for silence on a slow link.
const announceAbove = 16 << 10

// sizeNotice precedes a large message. A page sees nothing of a message until it is whole.
func sizeNotice(size int) []byte {
	return fmt.Appendf(nil, `{"id":0,"type":"update","from":%q,"to":%q,"body":{"next":%d}}`, sessionURL, clientURL, size)
}

var heartbeat = []byte(`{"id":0,"type":"update","from":"` + sessionURL + `","to":"` + clientURL + `","body":{}}`)

// inProcess reports whether the client runs in this process.
func (s *socket) inProcess() bool { return s.tcp.LocalAddr().Network() == "pipe" }

// enable turns on what a client asks for in an open.
func (s *socket) enable(heartbeats, sizeNotices bool) {
	if heartbeats && s.client.node.clustered() {
		s.heartbeats.Do(s.startHeartbeats)
	}
	if sizeNotices {
		s.announces.Store(true)
	}
}

// startHeartbeats lets a client tell a quiet node from a dead one. Pages cannot see WebSocket pings.
func (s *socket) startHeartbeats() {
	time.AfterFunc(s.client.node.mesh.Timeout()/2, func() {
		if s.out.empty() {
			s.out.text(heartbeat)
		}
		if !s.gone.Load() {
			s.startHeartbeats()
		}
	})
}
