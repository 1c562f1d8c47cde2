package amqp

import (
	"fmt"
	"log/slog"
	"math"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/node/internal/backpressure"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
	"github.com/hyroute/hyroute/node/internal/protocol/inbound"
	"github.com/hyroute/hyroute/node/internal/tests/protocoltest"
)

// A node runs on a fake clock, so tests can wait for timeouts and can tell that no frame will come.
type node struct {
	*protocoltest.Node
	t      *testing.T
	server *Server
}

func withNode(t *testing.T, config string, test func(n *node)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(backpressure.Poll) })
		n := protocoltest.New(t, config)
		test(&node{n, t, &Server{
			Broker: n.Broker, Resolver: n.Resolver, Auth: n.Auth, Budget: n.Budget, Drops: n.Drops,
			Logger: slog.New(slog.DiscardHandler),
		}})
	})
}

func equal[T comparable](n *node, got, want T) {
	if n.t.Helper(); got != want {
		n.t.Fatalf("got %.300s, want %.300s", fmt.Sprint(got), fmt.Sprint(want))
	}
}

// A client writes single frames on channel 0.
type client struct {
	*node
	conn                net.Conn
	frames              chan codec.Frame
	handles, deliveries uint32
	transfers, window   uint32            // incoming
	received            map[uint32]uint32 // messages by handle
}

// login passes SASL and the protocol header.
func (n *node) login(token string) *client {
	c := &client{
		node: n, conn: n.Dial(n.server.Serve), frames: make(chan codec.Frame, 4096), window: math.MaxInt32,
		received: map[uint32]uint32{},
	}
	go c.readFrames()
	plain := &codec.SASLInit{Mechanism: "PLAIN", Response: []byte("\x00name\x00" + token)}
	c.write(append(codec.AppendFrame([]byte(codec.ProtocolSASL), codec.FrameSASL, 0, plain), codec.ProtocolAMQP...))
	c.expect(&codec.SASLMechanisms{})
	c.expect(&codec.SASLOutcome{})
	return c
}

func (n *node) connect() *client { return n.connectAs("alice", codec.Open{}) }

func (n *node) connectAs(user string, o codec.Open) *client {
	return n.login(n.Token(user, "#", time.Hour)).begin(o)
}

func (c *client) begin(o codec.Open) *client {
	c.send(&o)
	c.send(&codec.Begin{IncomingWindow: c.window})
	c.expect(&codec.Open{})
	c.expect(&codec.Begin{})
	return c
}

func (c *client) readFrames() {
	in := input{buffer: inbound.NewBuffer(c.conn), limit: 1 << 20}
	for {
		if in.buffer.Await() != nil {
			return
		}
		if b, _ := in.buffer.Peek(4); string(b) == "AMQP" {
			_, _ = in.take(codec.HeaderSize)
		}
		f, err := in.read()
		if _, malformed := err.(*codec.Error); malformed {
			c.t.Errorf("the node sent a bad frame: %v", err)
		}
		if err != nil {
			return
		}
		select {
		case c.frames <- codec.Frame{Body: f.Body.Clone(), Payload: slices.Clone(f.Payload)}:
		case <-c.t.Context().Done():
			return
		}
	}
}

// write returns when the node has done all it can. It ignores errors: tests look at what the node sent.
func (c *client) write(b []byte) {
	_, _ = c.conn.Write(b)
	synctest.Wait()
}

func encodeFrame(body codec.Composite, payload ...[]byte) []byte {
	return codec.AppendFrame(nil, codec.FrameAMQP, 0, body, payload...)
}

func (c *client) send(body codec.Composite, payload ...[]byte) {
	c.write(encodeFrame(body, payload...))
}

// expect decodes the next frame into body. It skips flows unless it wants one.
func (c *client) expect(body codec.Composite) (payload []byte) {
	c.t.Helper()
	for synctest.Wait(); len(c.frames) > 0; {
		f := <-c.frames
		if err := codec.Decode(f.Body, body); err == nil {
			return f.Payload
		} else if f.Body.Descriptor() != codec.TypeFlow {
			c.t.Fatalf("%v, got %q", err, codec.AppendValue(nil, f.Body))
		}
	}
	c.t.Fatalf("no %T arrived", body)
	return nil
}

func (c *client) expectNothing() {
	c.t.Helper()
	for synctest.Wait(); len(c.frames) > 0; {
		equal(c.node, (<-c.frames).Body.Descriptor(), codec.TypeFlow)
	}
}

func (c *client) checkError(v codec.Value, condition, text string) {
	c.t.Helper()
	var e codec.Error
	if codec.Decode(v, &e) != nil || e.Condition != condition || !strings.Contains(e.Description, text) {
		c.t.Fatalf("got %s %q, want %s %q", e.Condition, e.Description, condition, text)
	}
}

func (c *client) expectClosed(condition, text string) {
	c.t.Helper()
	var f codec.Close
	c.expect(&f)
	c.checkError(f.Error, condition, text)
}

func (c *client) expectDetached(condition, text string) {
	c.t.Helper()
	var f codec.Detach
	c.expect(&f)
	c.checkError(f.Error, condition, text)
}

func (c *client) outcome() codec.Value {
	c.t.Helper()
	var d codec.Disposition
	c.expect(&d)
	if state := (codec.TransactionalState{}); codec.Decode(d.State, &state) == nil {
		return state.Outcome
	}
	return d.State
}

func (c *client) expectAccepted() {
	c.t.Helper()
	equal(c.node, c.outcome().Descriptor(), codec.TypeAccepted)
}

func (c *client) expectRejected(condition, text string) {
	c.t.Helper()
	var r codec.Rejected
	equal(c.node, codec.Decode(c.outcome(), &r), nil)
	c.checkError(r.Error, condition, text)
}

func (c *client) attach(a codec.Attach) (answer codec.Attach) {
	c.t.Helper()
	a.Handle, c.handles = c.handles, c.handles+1
	c.send(&a)
	c.expect(&answer)
	return answer
}

func (c *client) producer(to string) uint32 {
	c.t.Helper()
	return c.attach(codec.Attach{Target: codec.Encode(&codec.Target{Address: to})}).Handle
}

func (c *client) subscribe(name string, s codec.Source, credit uint32) uint32 {
	c.t.Helper()
	handle := c.attach(codec.Attach{Name: name, Receiver: true, Source: codec.Encode(&s)}).Handle
	c.grant(handle, credit, false)
	return handle
}

func (c *client) consumer(from string, credit uint32) uint32 {
	c.t.Helper()
	return c.subscribe("link", codec.Source{Address: from}, credit)
}

func (c *client) grant(handle, credit uint32, drain bool) {
	c.send(&codec.Flow{
		NextIncomingID: codec.Some(c.transfers), IncomingWindow: c.window, Handle: codec.Some(handle),
		DeliveryCount: codec.Some(c.received[handle]), LinkCredit: codec.Some(credit), Drain: drain,
	})
}

func (c *client) detach(handle uint32, closed bool) {
	c.t.Helper()
	var answer codec.Detach
	c.send(&codec.Detach{Handle: handle, Closed: closed})
	c.expect(&answer)
	equal(c.node, answer.Closed == closed && answer.Error.IsNull(), true)
}

func section(d codec.Descriptor, v codec.Value) []byte {
	return codec.AppendValue(nil, codec.NewDescribed(d, v))
}

func text(body string) []byte { return section(codec.TypeValue, codec.NewString(body)) }

func addressed(to, body string) []byte {
	return append(codec.Append(nil, &codec.Properties{To: codec.NewString(to)}), text(body)...)
}

func (c *client) transfer(t codec.Transfer, message []byte) {
	t.DeliveryID, c.deliveries = codec.Some(c.deliveries), c.deliveries+1
	for t.More = true; t.More; {
		part := message[:min(len(message), 100_000)]
		message = message[len(part):]
		t.More = len(message) > 0
		c.send(&t, part)
	}
}

func (c *client) publish(to string, bodies ...string) {
	c.t.Helper()
	handle := c.producer(to)
	for _, body := range bodies {
		c.transfer(codec.Transfer{Handle: handle}, text(body))
		c.expectAccepted()
	}
}

type delivery struct {
	codec.Transfer
	codec.Message
}

// receive expects messages with these bodies, and returns the last.
func (c *client) receive(bodies ...string) (d delivery) {
	c.t.Helper()
	for _, body := range bodies {
		var raw []byte
		for d = (delivery{}); raw == nil || d.More; c.transfers++ {
			raw = append(raw, c.expect(&d.Transfer)...)
		}
		c.received[d.Handle]++
		equal(c.node, d.Parse(raw), nil)
		equal(c.node, d.Body.Text(), body)
	}
	return d
}

func (c *client) settle(d delivery, state codec.Value) {
	c.send(&codec.Disposition{Receiver: true, First: d.DeliveryID.N, Settled: true, State: state})
}
