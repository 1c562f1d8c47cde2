package node

import (
	"context"
	"errors"
	"io"
	"math"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/internal/netwrite"
	"github.com/hyroute/hyroute/internal/nonblocking"
	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/audit"
)

// A socket reads, writes, pings and closes a client's WebSocket. It has one reader goroutine for its lifetime, and a
// writer goroutine only while the send buffer has data.
type socket struct {
	client  *client
	conn    *websocket.Conn
	tcp     *corkedConn
	out     *sendBuffer
	written sync.WaitGroup // done when the last writer has exited

	liveness *liveness
	gone     atomic.Bool  // the read loop has ended
	served   atomic.Int64 // time since started of the last small frame from the node's own runtime
	ticker   *time.Timer
	closing  atomic.Pointer[closeFrame]

	// Only the reader goroutine uses these fields.
	in             *buffer
	lastSize       int // size of the previous message, as an estimate for the next
	getsHeartbeats bool
}

func newSocket(c *client, conn *websocket.Conn, tcp *corkedConn) (*socket, *sendBuffer) {
	s := &socket{client: c, conn: conn, tcp: tcp}
	s.out = newSendBuffer(&c.node.config.Limits, c.node.config.Budget, s.write)
	s.liveness = newLiveness(c.node, func() bool { return nonblocking.Pending(tcp.Conn) }, s.dropSilent)
	s.written.Add(1)
	tcp.onRead = s.noteRead
	return s, s.out
}

// noteRead runs after each read from the connection, because a large message can take long on a slow link.
func (s *socket) noteRead(size int) {
	s.liveness.read()
	s.client.progress.read(size)
}

// A closeFrame holds the code and reason with which the node closes a socket.
type closeFrame struct {
	code   websocket.StatusCode
	reason string
	force  *time.Timer // closes the TCP connection after Limits.CloseLimit
}

// read dispatches the client's messages until the socket ends, and returns the error that ended it.
func (s *socket) read() error {
	c := s.client
	s.ticker = time.AfterFunc(math.MaxInt64, s.tick) // assigned before it can fire
	s.ticker.Reset(untilTick(c.node.config.Limits.PingEvery))
	for {
		kind, err := s.receive()
		if err != nil {
			s.gone.Store(true)
			s.ticker.Stop()
			s.liveness.stop()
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

// receive reads one message into s.in. It holds no buffer while it waits for the message to begin.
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
		if err == io.EOF {
			s.lastSize = len(s.in.bytes)
			return kind, nil
		}
		if err != nil {
			return 0, err
		}
	}
}

// growInput enlarges s.in to hold size bytes. It fails if the budget refuses, except for the node's own runtime.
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

// write is the writer goroutine. It returns when the send buffer is empty. If the send buffer has ended, write also
// closes the socket.
func (s *socket) write() {
	c := s.client
	for more := true; more; {
		var batch *buffer
		batch, more = s.out.take()
		if batch == nil && more {
			return
		}
		s.tcp.out.Cork()
		unwritten, err := s.writeRecords(batch.data())
		if err == nil {
			err = s.tcp.out.Uncork()
		}
		lost := countText(unwritten)
		releaseCharged(c.node.config.Budget, batch)
		if errors.Is(err, os.ErrDeadlineExceeded) && s.closing.Load() == nil {
			c.login.Load().ReportRemoval("", audit.RemovedSlow)
		}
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
	s.client.progress.wrote()
	for len(records) > 0 {
		kind, payload, rest := nextRecord(records)
		if err := s.writeMessage(kind, payload); err != nil {
			return records, err
		}
		s.out.wrote(len(records) - len(rest))
		records = rest
	}
	return nil, nil
}

func (s *socket) writeMessage(kind websocket.MessageType, payload []byte) error {
	switch {
	case kind == messagePing || kind == messagePong:
		if string(payload) == livenessPing {
			s.liveness.pingWritten()
		}
		return s.tcp.writeFrame(finalBit|byte(kind), payload)
	case len(payload) > pacing.LongestMessage && s.client.progress.measured():
		return s.tcp.writeFragments(byte(kind), payload)
	}
	held := s.tcp.holdMessage(byte(kind), payload)
	if held {
		return nil
	}
	return s.conn.Write(context.Background(), kind, payload)
}

// tick runs every Limits.PingEvery. It renews the client's settings, and pings a client that was silent since the last
// tick.
func (s *socket) tick() {
	c := s.client
	if s.gone.Load() {
		return
	}
	if !c.node.tasks.enter() {
		return
	}
	defer c.node.tasks.leave()
	c.settings.renew() // before the timer is reset, so that the next tick cannot send the same update
	s.ticker.Reset(untilTick(c.node.config.Limits.PingEvery))
	heard := s.liveness.tick()
	c.progress.review(heard)
	if !heard {
		s.out.ping([]byte(livenessPing))
	}
}

// untilTick shortens a long interval so that it ends on a whole second. The timers of many sockets then wake the process
// once.
func untilTick(interval time.Duration) time.Duration {
	if interval < 5*time.Second {
		return interval
	}
	return interval - time.Duration(time.Now().Nanosecond())
}

func (s *socket) pong(payload []byte) {
	if string(payload) == livenessPing {
		s.liveness.ponged()
	} else {
		s.client.progress.pong(payload)
	}
}

// dropSilent closes the TCP connection of a client that would not answer a close frame either.
func (s *socket) dropSilent() {
	if s.closing.Load() == nil {
		s.client.login.Load().ReportRemoval("", audit.RemovedLost)
		s.tcp.Close()
	}
}

// closeWith starts to close the socket and does not wait. Queued messages are written first, unless code is
// closeTooSlow, and further input is ignored. Only the first call has an effect.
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

// end waits for the last writes and closes the connection. err is the error that read returned.
func (s *socket) end(err error) {
	if errors.Is(err, websocket.ErrMessageTooBig) {
		// Closing TCP with unread input would reset the connection, and the client would miss the close code.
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

// send queues a text message and reports whether it was accepted.
func (s *socket) send(text []byte) bool { return s.checkQueued(s.out.text(text)) }

// checkQueued reports whether a message that nobody would repeat was accepted. If the send buffer is full or the budget
// refuses, it closes the socket, unless the client is the node's own runtime.
func (s *socket) checkQueued(result queueResult) bool {
	c := s.client
	switch {
	case result == taken:
		return true
	case result == ended:
	case result == overBudget:
		c.node.config.Drops.Add(drops.MemoryLimit, c.url(), 1)
		s.closeWith(websocket.StatusTryAgainLater, errMemory.Error())
	case c.internal.Load(): // a flood from one client must not disconnect the queue service
		c.node.config.Drops.Add(dropSlowClient, c.url(), 1)
	default:
		c.node.config.Logger.Info("client is too slow", "runtime", c.url(), "limit", "limits.sendBuffer")
		c.login.Load().ReportRemoval("", audit.RemovedSlow)
		c.node.counters.slowClients.Add(1)
		c.node.config.Drops.Add(dropSlowClient, c.url(), 1)
		s.closeWith(closeTooSlow, "too slow")
	}
	return false
}

const (
	maxInline = 4 << 10 // largest message that a sender writes inline; small enough to be buffered
	// fanOutPause is about the time that a writer goroutine takes to start, so it could not batch frames further apart.
	fanOutPause = 100 * time.Microsecond
)

// started is the origin of the monotonic times in socket.served.
var started = time.Now()

// sendFrame queues a session frame from another client, on that client's reader goroutine. If the frame is not part of
// a burst and the socket is idle, the caller writes it inline, which is cheaper than starting a writer goroutine.
func (s *socket) sendFrame(from *client, f []byte) queueResult {
	single := from.internal.Load() && from.socket.fansOut(s) || from.socket.readSingle()
	claimed := single && s.tcp.out.CanTry() && s.out.claim()
	result := s.out.frame(from.session.Load().route, from.user(), f)
	if claimed {
		s.writeInline()
	}
	return result
}

// sendFeed queues a FEED envelope. The caller writes a small one inline if the socket is idle. It has already batched
// all that was due, so a writer goroutine would gain nothing.
func (s *socket) sendFeed(number uint64, envelope []byte) queueResult {
	claimed := len(envelope) <= maxInline && s.tcp.out.CanTry() && s.out.claim()
	result := s.out.feed(number, envelope)
	if claimed {
		s.writeInline()
	}
	return result
}

// readSingle reports whether the current message is small and arrived alone. In a burst, writer goroutines do better
// than inline writes, because they batch several frames into each system call.
func (s *socket) readSingle() bool {
	size := len(s.in.data())
	return size <= maxInline && s.tcp.drained(size+netwrite.MaxHeader)
}

// fansOut reports whether the current message of the node's own runtime looks like part of a fan-out, such as a room
// broadcast: it is small, the input has no backlog, and the receiver got no such frame within fanOutPause. A writer
// goroutine would then have nothing to batch. fansOut updates to.served.
func (s *socket) fansOut(to *socket) bool {
	if len(s.in.data()) > maxInline || s.tcp.backlogged() {
		return false
	}
	now := int64(time.Since(started))
	return now-to.served.Swap(now) > int64(fanOutPause)
}

// writeInline writes the send buffer on the calling goroutine, which must have claimed it. It never blocks on the
// client: a writer goroutine takes over any data that cannot be written immediately.
func (s *socket) writeInline() {
	c := s.client
	if s.tcp.out.TryCork() {
		batch := s.out.takeAtMost(2 * maxInline)
		if batch != nil {
			if unwritten, err := s.writeRecords(batch.data()); err != nil {
				c.node.config.Drops.Add(drops.Offline, c.url(), countText(unwritten))
				s.tcp.Close()
			}
			releaseCharged(c.node.config.Budget, batch)
		}
		if s.tcp.out.TryUncork() {
			unclaimed := s.out.unclaim()
			if unclaimed {
				return
			}
		}
	}
	go func() {
		if s.tcp.out.Uncork() != nil {
			s.tcp.Close()
		}
		s.write()
	}()
}

func (s *socket) isGone() bool { return s.gone.Load() }

// inProcess reports whether the client runs in this process.
func (s *socket) inProcess() bool { return memnet.IsPipe(s.tcp.LocalAddr().Network()) }
