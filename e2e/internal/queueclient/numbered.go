package queueclient

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"

	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

// Window is how many numbered messages a publisher leaves unconfirmed, and a subscriber unacknowledged.
const Window = 1000

// A Numbered is a topic of numbered STOMP messages. It streams them, since there are too many for a Ledger.
type Numbered struct {
	Address, Topic string
	Count          int64
	Size           int // bytes of a body
	Confirmed      atomic.Int64
}

// body is different for each number, so that a message read back from the wrong place is noticed.
func (n *Numbered) body(number int64) []byte {
	word := append(strconv.AppendInt(nil, number, 10), ' ')
	return bytes.Repeat(word, n.Size/len(word)+1)[:n.Size]
}

// Publish sends the messages that are not confirmed yet. It returns when all are, or the connection fails.
func (n *Numbered) Publish(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c := STOMP{Address: n.Address}
	if err := c.connect(ctx); err != nil {
		return err
	}
	c.socket.Enlarge()
	for next := n.Confirmed.Load(); n.Confirmed.Load() < n.Count; n.Confirmed.Add(1) {
		for ; c.socket.In.Buffered() == 0 && next < min(n.Count, n.Confirmed.Load()+Window); next++ {
			c.socket.Put(fmt.Sprintf("SEND\ndestination:/topic/%s\nreceipt:%d", n.Topic, next), n.body(next))
		}
		frame, err := expect(c.socket, "RECEIPT")
		if err != nil {
			return err
		}
		if id := frame.Header("receipt-id"); id != fmt.Sprint(n.Confirmed.Load()) {
			return &WrongFrame{fmt.Sprintf("receipt %s came before %d", id, n.Confirmed.Load())}
		}
	}
	return nil
}

// A WrongFrame is an error that connecting again does not mend.
type WrongFrame struct{ What string }

func (e *WrongFrame) Error() string { return e.What }

// A Subscriber is a durable subscription to a Numbered.
type Subscriber struct {
	*Numbered
	Name               string
	Received, Repeated atomic.Int64
}

func (s *Subscriber) subscribe(ctx context.Context, headers string) (*testclient.STOMPConn, error) {
	c := STOMP{Address: s.Address, ClientID: s.Name}
	if err := c.connect(ctx); err != nil {
		return nil, err
	}
	c.socket.Put(fmt.Sprintf("SUBSCRIBE\nid:1\ndestination:/topic/%s\ndurable-subscription-name:%s\n"+
		"ack:client\nprefetch-count:%d%s", s.Topic, s.Name, Window, headers), nil)
	return c.socket, nil
}

// Create makes the subscription and leaves. Call it before anything is published.
func (s *Subscriber) Create(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c, err := s.subscribe(ctx, "\nreceipt:1")
	if err == nil {
		_, err = expect(c, "RECEIPT")
	}
	return err
}

// Receive returns when every message has come, one is missing or changed, or the connection fails.
func (s *Subscriber) Receive(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c, err := s.subscribe(ctx, "")
	if err != nil {
		return err
	}
	c.Enlarge()
	for held := 1; s.Received.Load() < s.Count; held++ {
		frame, err := expect(c, "MESSAGE")
		if err == nil {
			err = s.check(frame)
		}
		if err == nil && held%(Window/4) == 0 {
			c.Put("ACK\nid:"+frame.Header("ack"), nil)
			err = c.Flush()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Subscriber) check(frame testclient.Frame) error {
	_, body := frame.Split()
	word, _, _ := bytes.Cut(body, []byte(" "))
	number, _ := strconv.ParseInt(string(word), 10, 64)
	switch next := s.Received.Load(); {
	case !bytes.Equal(body, s.body(number)):
		return &WrongFrame{fmt.Sprintf("%s got a changed body: %.60q", s.Name, body)}
	case number > next:
		return &WrongFrame{fmt.Sprintf("%s got message %d before %d", s.Name, number, next)}
	case number < next:
		s.Repeated.Add(1)
	default:
		s.Received.Add(1)
	}
	return nil
}

func expect(c *testclient.STOMPConn, command string) (testclient.Frame, error) {
	frame, err := c.Expect(command)
	if errors.Is(err, testclient.ErrUnexpected) {
		err = &WrongFrame{err.Error()}
	}
	return frame, err
}
