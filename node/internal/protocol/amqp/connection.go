package amqp

import (
	"cmp"
	"crypto/rand"
	"errors"
	"math"
	"net"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
	"github.com/hyroute/hyroute/node/internal/protocol/inbound"
)

const (
	idleTimeout    = 30 * time.Second // announced to the client; the connection ends after twice this time
	minIdleTimeout = 100 * time.Millisecond
	maxContainerID = 1024
	channelMax     = 4095

	soleConnectionCapability = "sole-connection-for-container"
)

var (
	capabilities = codec.NewSymbols("ANONYMOUS-RELAY", "SHARED-SUBS", "DELAYED_DELIVERY", soleConnectionCapability)
	errClosed    = errors.New("the client closed the connection")
)

// A connection is the state of one client connection. mu guards the fields below it, and all sessions and links.
type connection struct {
	server  *Server
	conn    net.Conn
	source  *inbound.Reader
	input   input
	account *budget.Account
	// idleAccount is charged for sessions and links, and account for traffic.
	idleAccount *budget.Account
	mailbox     mailbox
	peers       peerTasks

	// Set while the connection opens.
	login     *auth.Login
	container container
	origin    string
	jms       bool // the client is Qpid JMS
	heartbeat time.Duration

	mu           sync.Mutex
	written      sync.Cond // signalled when the writer has taken a batch, or has failed
	output       output
	ended        bool
	sessions     map[uint16]*session
	discarding   map[uint16]bool          // channels whose session the node has ended, until the client answers
	ready        fifo[*consumerLink]      // links that may have something to send
	blocked      map[*operationQueue]bool // the non-empty operation queues, including those of detached links
	consumers    int
	addresses    *addresses
	transactions transactions
}

func newConnection(s *Server, conn net.Conn) *connection {
	c := &connection{
		server: s, conn: conn, source: inbound.NewReader(conn), account: s.Budget.Account(budget.Buffers),
		idleAccount: s.Budget.Account(budget.Clients),
		sessions:    map[uint16]*session{}, blocked: map[*operationQueue]bool{},
		output: output{frameSize: codec.MinFrameSize},
	}
	c.written.L = &c.mu
	c.mailbox.wakeup = make(chan struct{}, 1)
	c.transactions.connection = c
	c.peers.connection = c
	c.input = input{limit: loginFrameSize, charge: inbound.Charge{Account: c.account}}
	c.input.buffer = inbound.NewBurstBuffer(readerFunc(c.read))
	return c
}

// read refills the input buffer. It runs only when all buffered frames are handled, and wakes the writer then, so that
// their answers leave in one write.
func (c *connection) read(b []byte) (int, error) {
	c.mu.Lock()
	if c.output.size() > 0 || c.output.accepted.count > 0 || c.ready.len() > 0 {
		c.mailbox.wake()
	}
	c.mu.Unlock()
	n, err := c.source.Read(b)
	c.input.filled(n)
	return n, err
}

func (c *connection) serve() (err error) {
	defer func() {
		c.account.Close()
		c.idleAccount.Close()
		if err != nil {
			linger(c.conn)
		}
	}()
	h := handshake{conn: c.conn, input: &c.input, auth: c.server.Auth}
	err = h.run()
	c.login = h.login
	if c.login != nil {
		defer c.login.Close()
	}
	if err != nil {
		return err
	}
	err = c.open(h.refusal)
	c.announce(err == nil)
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(c.write)
	if err == nil {
		err = c.run()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = true
	c.output.err = nil
	c.output.frame(0, &codec.Close{Error: c.describe(err)})
	c.mailbox.wake()
	return err
}

// open reads the client's open frame and claims its container.
func (c *connection) open(refusal error) error {
	var o codec.Open
	f, err := c.input.next(codec.FrameAMQP)
	if err == nil {
		err = codec.Decode(f.Body, &o)
	}
	idle := time.Duration(o.IdleTimeout) * time.Millisecond
	frameSize := o.MaxFrameSize.Or(math.MaxUint32)
	switch {
	case err != nil || refusal != nil:
		return cmp.Or(err, refusal)
	case frameSize < codec.MinFrameSize:
		return errorf(codec.InvalidField, "max-frame-size must be at least %d, got %d", codec.MinFrameSize, frameSize)
	case idle > 0 && idle < minIdleTimeout:
		return errorf(codec.InvalidField, "idle-time-out must be at least %v, got %v", minIdleTimeout, idle)
	case len(o.ContainerID) > maxContainerID:
		return errorf(codec.InvalidField, "the container-id is longer than %d bytes", maxContainerID)
	}
	c.container = container{c.login.User().ID(), cmp.Or(o.ContainerID, rand.Text())}
	if !c.server.containers.claim(c.container, o.Desired.Has(soleConnectionCapability)) {
		taken := errorf(codec.InvalidField, "the client ID (container-id) %.100q is already connected", o.ContainerID)
		taken.Info = codec.NewMap(codec.NewSymbol("invalid-field"), codec.NewSymbol("container-id"))
		return taken
	}
	c.login.SetClientID(o.ContainerID)
	c.origin = c.container.origin()
	c.jms = o.Properties.Get("product").Is("QpidJMS")
	c.heartbeat = idle / 4
	c.input.limit = maxFrameSize
	c.output.frameSize = int(min(frameSize, math.MaxInt32))
	c.addresses = newAddresses(c.server, c.login, c.account, c.jms)
	c.source.Admit(c.login, 2*idleTimeout)
	c.login.OnChange(func() { c.mailbox.post(c.reviewPermissions) })
	return nil
}

// announce sends the node's open frame, which must also precede a refusal.
func (c *connection) announce(admitted bool) {
	properties := []codec.Value{codec.NewSymbol("product"), codec.NewString("hyroute")}
	if !admitted {
		properties = append(properties, codec.NewSymbol("amqp:connection-establishment-failed"), codec.NewBool(true))
	}
	c.output.frame(0, &codec.Open{
		ContainerID: "hyroute", MaxFrameSize: codec.Some(maxFrameSize), ChannelMax: codec.Some(channelMax),
		IdleTimeout: uint32(idleTimeout.Milliseconds()), Offered: capabilities, Properties: codec.NewMap(properties...),
	})
}

// run handles frames until the connection ends. It frees everything before the client learns of the end, so that the
// client can reconnect at once.
func (c *connection) run() (err error) {
	for err == nil {
		var f frame
		if f, err = c.input.next(codec.FrameAMQP); err == nil {
			err = c.handle(&f)
		}
	}
	if err == errClosed {
		err = nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	endSessions(c.sessions, err == nil)
	c.server.containers.release(c.container)
	c.finishBlocked()
	c.peers.finish()
	c.addresses.close()
	c.login.Close()
	return err
}

// finishBlocked delays the end of the connection while messages from cleanly closed links wait for room in a queue.
func (c *connection) finishBlocked() {
	for len(c.blocked) > 0 && !c.ended && c.source.Cause() == nil {
		c.written.Wait()
	}
	for q := range c.blocked {
		q.close()
	}
}

func (c *connection) handle(f *frame) error {
	c.peers.awaitRoom()
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.output.size() > outputLimit && !c.ended {
		c.mailbox.wake()
		c.written.Wait()
	}
	if err := c.source.Denied(); err != nil {
		return err
	}
	err := c.dispatch(f)
	if failure, ok := err.(sessionError); ok {
		failSession(c, f.Channel, failure.error)
		err = nil
	}
	return cmp.Or(err, c.output.err)
}

func (c *connection) dispatch(f *frame) error {
	switch kind, s := f.Body.Descriptor(), c.sessions[f.Channel]; {
	case kind == codec.TypeClose:
		return errClosed
	case s == nil && c.discarding[f.Channel]:
		c.discarding[f.Channel] = kind != codec.TypeEnd
		return nil
	case kind == codec.TypeBegin && s == nil:
		return beginSession(c, f)
	case s == nil:
		return errorf(codec.IllegalState, "channel %d has no session", f.Channel)
	default:
		return s.handle(kind, f)
	}
}

func (c *connection) write() {
	if err := writeLoop(c.conn, c.mailbox.wakeup, c.heartbeat, c.nextBatch); err != nil {
		c.source.WriteFailed(err)
		c.conn.Close()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.ended = true
		c.written.Signal()
	}
}

// nextBatch handles the mailbox's events, and lets the ready links take turns until a batch is full. It returns the
// bytes to write, and whether the connection has ended.
func (c *connection) nextBatch() (batch *[]byte, last bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mailbox.dispatch()
	for c.ready.len() > 0 && c.output.size() < writeBatch {
		l := c.ready.pop()
		if c.source.Cause() == nil {
			l.pump()
		}
	}
	c.written.Signal()
	return c.output.take(), c.ended
}

// reviewPermissions detaches the consumers whose permission was withdrawn. Producers need no review, because each send
// is checked.
func (c *connection) reviewPermissions() {
	for _, s := range c.sessions {
		for _, l := range s.links {
			if consumer, ok := l.role.(*consumerLink); ok {
				consumer.review()
			}
		}
	}
}

// describe encodes an error as an AMQP error for this client. A nil error becomes null.
func (c *connection) describe(err error) codec.Value {
	if err == nil {
		return codec.Value{}
	}
	e := wireError(err, c.jms)
	e.Description = shorten(e.Description, c.output.frameSize)
	return codec.Encode(&e)
}
