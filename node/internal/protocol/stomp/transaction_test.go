package stomp

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/stompheader"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/tests/protocoltest"
	"github.com/hyroute/hyroute/runtime/address"
)

// A transaction of which one part can not be done is not done at all.
func TestTransactionIsWholeOrNot(t *testing.T) {
	at := serve(t, &Server{Patience: time.Millisecond}, "addressSettings: [{match: small, maxMessages: 2}]")
	c := login(t, at, stompheader.V12)
	c.do("SEND", "work", "destination:/queue/work")
	c.do("SUBSCRIBE", "", "destination:/queue/work", "id:1", "ack:client-individual")
	work := c.next("MESSAGE").Value("ack")
	c.do("BEGIN", "", "transaction:t")
	c.do("ACK", "", "id:"+work, "transaction:t")
	c.do("SEND", "result", "destination:/queue/results", "transaction:t")
	for range 3 {
		c.do("SEND", "x", "destination:/queue/small", "transaction:t")
	}
	c.write("COMMIT\ntransaction:t\n\n\x00")
	c.refused("RESOURCE")
	d := login(t, at, stompheader.V12)
	for i, name := range []string{"small", "results", "work"} {
		d.do("SEND", "mark", "destination:/queue/"+name)
		d.do("SUBSCRIBE", "", "destination:/queue/"+name, fmt.Sprint("id:", i))
		want := "mark"
		if name == "work" {
			want = "work"
		}
		if m := d.next("MESSAGE"); string(m.Body) != want {
			t.Errorf("%s: %s", name, m.Body)
		}
	}
}

// An ACK of what nobody got is refused at once, and not when the transaction is committed.
func TestWrongAckInATransaction(t *testing.T) {
	c := login(t, serve(t, &Server{}, ""), stompheader.V12)
	c.do("BEGIN", "", "transaction:t")
	c.write("ACK\nid:x\ntransaction:t\n\n\x00")
	c.refused("MALFORMED")
}

// What an aborted transaction acknowledged is not acknowledged.
func TestAbortedAck(t *testing.T) {
	at := serve(t, &Server{}, "")
	c := login(t, at, stompheader.V12)
	c.do("SEND", "work", "destination:/queue/work")
	c.do("SUBSCRIBE", "", "destination:/queue/work", "id:1", "ack:client")
	work := c.next("MESSAGE").Value("ack")
	c.do("BEGIN", "", "transaction:t")
	c.do("ACK", "", "id:"+work, "transaction:t")
	c.do("ABORT", "", "transaction:t")
	c.do("DISCONNECT", "")
	d := login(t, at, stompheader.V12)
	d.do("SUBSCRIBE", "", "destination:/queue/work", "id:1")
	if m := d.next("MESSAGE"); string(m.Body) != "work" || m.Value("redelivered") != "true" {
		t.Errorf("%v %s", m.Headers, m.Body)
	}
}

// Who sends faster than others take goes at their pace.
func TestSenderWaitsForRoom(t *testing.T) {
	at := serve(t, &Server{Patience: timeouts.Short}, "addressSettings: [{match: small, maxMessages: 2}]")
	const messages = 500
	sender, c := login(t, at, stompheader.V12), login(t, at, stompheader.V12)
	for n := range messages {
		sender.write(fmt.Sprintf("SEND\ndestination:/queue/small\n\n%d\x00", n))
	}
	sender.write("DISCONNECT\nreceipt:end\n\n\x00")
	c.write("SUBSCRIBE\nid:1\ndestination:/queue/small\nack:client\nprefetch-count:1\n\n\x00")
	for n := range messages {
		m := c.next("MESSAGE")
		if string(m.Body) != fmt.Sprint(n) {
			t.Fatalf("%s is not %d", m.Body, n)
		}
		c.write("ACK\nid:" + m.Value("ack") + "\n\n\x00")
	}
	sender.next("RECEIPT")
}

// What a client has open is bounded, however many transactions it is in. What is over counts no more.
func TestOpenTransactionsAreBounded(t *testing.T) {
	tier.Integration(t)
	c := login(t, serve(t, &Server{}, ""), stompheader.V12)
	large := strings.Repeat("x", 15<<20)
	for _, end := range []string{"ABORT", "COMMIT"} {
		c.do("BEGIN", "", "transaction:t")
		for range 4 {
			c.do("SEND", large, "destination:/topic/t", "transaction:t")
		}
		c.do(end, "", "transaction:t")
	}
	for n := range 5 {
		c.do("BEGIN", "", fmt.Sprint("transaction:", n))
		frame := fmt.Sprintf("SEND\ndestination:/topic/t\ntransaction:%d\n\n%s\x00", n, large)
		c.write(frame)
	}
	c.refused("TRANSACTION")
}

// Who waits for a full queue while others take the room is not refused, for as long as it moves; where it does not, he is.
func TestManySendersWaitForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &broker.Memory{}
		resolver, err := destinations.New("a.example", destinations.Config{}, b)
		if err != nil {
			t.Fatal(err)
		}
		d := address.Destination{Routing: address.Anycast, Name: "q"}
		if err := b.Create(broker.Address{Destination: d, Settings: broker.Settings{Messages: 1}}); err != nil {
			t.Fatal(err)
		}
		s := &Server{Broker: b, Resolver: resolver, Auth: auth.New(nil, auth.Options{})}
		const senders = 10
		answers := make(chan string, senders+1)
		send := func() {
			ours, theirs := net.Pipe()
			go s.Serve(theirs)
			go func() {
				_, _ = io.WriteString(ours, "CONNECT\n\n\x00SEND\ndestination:/queue/q\nreceipt:r\n\nx\x00")
			}()
			r := NewReader(ours, s.limits())
			for range 2 {
				f, err := r.Read()
				if err != nil {
					t.Error(err)
					return
				}
				if f.Command != "CONNECTED" {
					answers <- f.Command
				}
			}
			ours.Close()
		}
		for range senders + 1 {
			go send()
		}
		q, err := b.Queue(d)
		if err != nil {
			t.Fatal(err)
		}
		c, err := q.Consume(discard{}, broker.ConsumerOptions{})
		if err != nil {
			t.Fatal(err)
		}
		for range senders - 1 { // the first finds room, and the last none
			time.Sleep(6 * time.Second)
			c.Grant(1)
		}
		for n := range senders + 1 {
			if got := <-answers; got != "RECEIPT" && n < senders {
				t.Errorf("answer %d is %s", n, got)
			} else if got != "ERROR" && n == senders {
				t.Errorf("the last answer is %s", got)
			}
		}
	})
}

// A node that ends waits for no sender who waits for room.
func TestEndWhileWaitingForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Server{Broker: &broker.Memory{}, Patience: time.Hour}
		config, err := destinations.ReadConfig(strings.NewReader("addressSettings: [{match: small, maxMessages: 1}]"))
		if err != nil {
			t.Fatal(err)
		}
		s.Auth = protocoltest.Authenticator(t, config)
		if s.Resolver, err = destinations.New("a.example", config, s.Broker); err != nil {
			t.Fatal(err)
		}
		ours, theirs := net.Pipe()
		served := make(chan struct{})
		go func() {
			defer close(served)
			s.Serve(theirs)
		}()
		go func() { _, _ = io.Copy(io.Discard, ours) }()
		if _, err := io.WriteString(ours, "CONNECT\n\n\x00"+strings.Repeat("SEND\ndestination:/queue/small\n\nx\x00", 2)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		start := time.Now()
		theirs.Close()
		<-served
		if took := time.Since(start); took > s.Patience/5 {
			t.Errorf("it took %v", took)
		}
	})
}

// discard takes messages and forgets them.
type discard struct{}

func (discard) Deliver(d *broker.Delivery) { go d.Accept() }

// distant is the broker of a node that has another one beside it, and counts what goes there.
type distant struct {
	broker.Broker
	passed  atomic.Int32
	refused chan struct{}
}

func (d *distant) Commit(batch broker.Batch, done func(error)) { done(d.SendAll(batch.Sends)) }

func (d *distant) SendAll(messages []*broker.Message) error {
	var ours []*broker.Message
	for _, m := range messages {
		if m.To.Host == "" {
			ours = append(ours, m)
		} else {
			d.passed.Add(1)
		}
	}
	err := d.Broker.SendAll(ours)
	if errors.Is(err, broker.ErrFull) {
		d.refused <- struct{}{}
	}
	return err
}

// What a transaction sends to another node goes there once, however often the rest is tried.
func TestTransactionOverTwoNodes(t *testing.T) {
	d := &distant{Broker: &broker.Memory{}, refused: make(chan struct{}, 100)}
	s := &Server{Patience: timeouts.Short, Broker: d}
	at := serve(t, s, "peers: {b.example: {}}\naddressSettings: [{match: small, maxMessages: 1}]")
	c, other := login(t, at, stompheader.V12), login(t, at, stompheader.V12)
	c.do("SEND", "x", "destination:/queue/small")
	c.do("BEGIN", "", "transaction:t")
	c.do("SEND", "far", "destination:queue://b.example/far", "transaction:t")
	c.do("SEND", "y", "destination:/queue/small", "transaction:t")
	c.write("COMMIT\nreceipt:done\ntransaction:t\n\n\x00")
	<-d.refused
	other.do("SUBSCRIBE", "", "destination:/queue/small", "id:1")
	c.next("RECEIPT")
	if n := d.passed.Load(); n != 1 {
		t.Errorf("it went %d times", n)
	}
}

// Who is through with a message only when he has sent another one to the same queue does not wait for himself.
func TestWorkerOfAFullQueue(t *testing.T) {
	at := serve(t, &Server{Patience: time.Millisecond}, "addressSettings: [{match: small, maxMessages: 3}]")
	worker, other := login(t, at, stompheader.V12), login(t, at, stompheader.V12)
	worker.do("SUBSCRIBE", "", "destination:/queue/small", "id:1", "ack:client-individual", "prefetch-count:1")
	for n := range 3 {
		other.do("SEND", fmt.Sprint(n), "destination:/queue/small")
	}
	for n := range 10 {
		m := worker.next("MESSAGE")
		if string(m.Body) != fmt.Sprint(n) {
			t.Fatalf("%s, and not %d", m.Body, n)
		}
		worker.do("SEND", fmt.Sprint(n+3), "destination:/queue/small")
		worker.do("ACK", "", "id:"+m.Value("ack"))
	}
	worker.write("SEND\ndestination:/queue/small\n\nx\x00SEND\ndestination:/queue/small\n\ny\x00")
	if f := worker.next("MESSAGE"); string(f.Body) != "10" {
		t.Errorf("%s", f.Body)
	}
	worker.refused("RESOURCE") // two for one
}
