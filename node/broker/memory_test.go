package broker_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/brokertest"
	"github.com/hyroute/hyroute/runtime/address"
)

func TestMemory(t *testing.T) {
	brokertest.Run(t, func(*testing.T) broker.Broker { return &broker.Memory{} })
}

// An address that nobody configured goes when nothing is in it and nobody uses it: the bare name means one thing again.
func TestSweep(t *testing.T) {
	b := &broker.Memory{}
	used := address.Destination{Routing: address.Anycast, Name: "used"}
	idle := address.Destination{Routing: address.Multicast, Name: "idle"}
	lasting := address.Destination{Routing: address.Multicast, Name: "lasting"}
	for _, a := range []broker.Address{{Destination: used}, {Destination: idle}, {Destination: lasting, Lasting: true}} {
		if err := b.Create(a); err != nil {
			t.Fatal(err)
		}
	}
	if err := b.Send(used, &broker.Message{QoS: 1}); err != nil {
		t.Fatal(err)
	}
	b.Sweep()
	if !b.Has(idle) {
		t.Error("it went at once")
	}
	b.Sweep()
	if b.Has(idle) || !b.Has(used) || !b.Has(lasting) {
		t.Errorf("idle %t, used %t, lasting %t", b.Has(idle), b.Has(used), b.Has(lasting))
	}
}

// A retained message that is expired keeps no address.
func TestSweepOfRetained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &broker.Memory{}
		d := address.Destination{Routing: address.Multicast, Name: "t"}
		if err := b.Create(broker.Address{Destination: d}); err != nil {
			t.Fatal(err)
		}
		if err := b.Send(d, &broker.Message{To: d, Body: []byte("x"), Retain: true, Expires: time.Now().Add(time.Minute)}); err != nil {
			t.Fatal(err)
		}
		for _, there := range []bool{true, true, false} {
			b.Sweep()
			if b.Has(d) != there {
				t.Errorf("there: %t", !there)
			}
			time.Sleep(40 * time.Second)
		}
	})
}

// What a consumer has while he is about to end is something in the queue.
func TestSweepOfWhatIsUnderWay(t *testing.T) {
	b := &broker.Memory{}
	d := address.Destination{Routing: address.Anycast, Name: "q"}
	if err := b.Create(broker.Address{Destination: d}); err != nil {
		t.Fatal(err)
	}
	q, c := consume(t, b, d, make(receiver, 1), 1)
	if err := b.Send(d, &broker.Message{To: d, QoS: 1}); err != nil {
		t.Fatal(err)
	}
	c.Suspend()
	b.Sweep()
	b.Sweep()
	c.Close()
	if n := len(q.Browse()); n != 1 || !b.Has(d) {
		t.Errorf("%d messages are left, and the queue is there: %t", n, b.Has(d))
	}
}

// What fails again and again comes after longer and longer pauses, and holds up nothing else.
func TestWhatFailsRests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &broker.Memory{}
		d := address.Destination{Routing: address.Anycast, Name: "q"}
		if err := b.Create(broker.Address{Destination: d, Settings: broker.Settings{Attempts: 12, Rest: 100 * time.Millisecond}}); err != nil {
			t.Fatal(err)
		}
		taken := make(receiver, 10)
		q, _ := consume(t, b, d, taken, 100)
		start := time.Now()
		var came []int // ms
		for _, body := range []string{"bad", "good"} {
			if err := b.Send(d, &broker.Message{To: d, QoS: 1, Body: []byte(body)}); err != nil {
				t.Fatal(err)
			}
		}
		for len(came) < 12 {
			x := <-taken
			if string(x.Message.Body) == "good" {
				x.Accept()
				if time.Since(start) > 0 {
					t.Error("it waited for the other one")
				}
				continue
			}
			came = append(came, int(time.Since(start).Milliseconds()))
			if n := len(q.Browse()); n != 0 {
				t.Errorf("%d wait", n)
			}
			x.Return(true)
		}
		if want := []int{0, 0, 0, 100, 300, 700, 1500, 3100, 6300, 12700, 22700, 32700}; !slices.Equal(came, want) {
			t.Errorf("it came after %v ms, and not %v", came, want)
		}
		if n := len(q.Browse()); n != 0 {
			t.Errorf("%d wait when it is dead", n)
		}
	})
}

// receiver gives deliveries to a channel.
type receiver chan *broker.Delivery

func (r receiver) Deliver(d *broker.Delivery) { r <- d }

// consume has r take from a queue.
func consume(t *testing.T, b *broker.Memory, d address.Destination, r receiver, credit int) (broker.Queue, broker.Consumer) {
	t.Helper()
	q, err := b.Queue(d)
	if err != nil {
		t.Fatal(err)
	}
	c, err := q.Consume(r, broker.ConsumerOptions{})
	if err != nil {
		t.Fatal(err)
	}
	c.Grant(credit)
	return q, c
}

// Who waits for room has it when the queue may be longer.
func TestRoomByOtherSettings(t *testing.T) {
	b := &broker.Memory{}
	d := address.Destination{Routing: address.Anycast, Name: "q"}
	if err := b.Create(broker.Address{Destination: d, Settings: broker.Settings{Messages: 1}}); err != nil {
		t.Fatal(err)
	}
	var err error
	for range 2 {
		err = b.Send(d, &broker.Message{To: d, QoS: 1})
	}
	select {
	case <-broker.Room(err):
		t.Fatal("it is not full")
	default:
	}
	b.Configure(func(string) broker.Settings { return broker.Settings{} })
	select {
	case <-broker.Room(err):
	default:
		t.Error("nobody was told")
	}
}

// Dead letters are as bounded as all else from the first one on, and who looks at them and leaves them loses none.
func TestDeadLettersStay(t *testing.T) {
	b := &broker.Memory{}
	dead := address.Destination{Routing: address.Anycast, Name: "dead"}
	b.Configure(func(string) broker.Settings { return broker.Settings{Messages: 1, Attempts: 1, DeadLetter: dead} })
	d := address.Destination{Routing: address.Anycast, Name: "q"}
	if err := b.Create(broker.Address{Destination: d, Settings: broker.Settings{Attempts: 1, DeadLetter: dead}}); err != nil {
		t.Fatal(err)
	}
	look := func(at address.Destination) {
		t.Helper()
		taken := make(receiver, 1)
		_, c := consume(t, b, at, taken, 1)
		if len(taken) == 0 {
			t.Fatalf("nothing is in %s", at.Name)
		}
		(<-taken).Seen()
		c.Close()
	}
	for range 2 {
		if err := b.Send(d, &broker.Message{To: d, QoS: 1}); err != nil {
			t.Fatal(err)
		}
		look(d)
	}
	for range 5 {
		look(dead)
	}
	defer b.Delete(d)
	if n := b.Dropped(); n != 0 || b.Stats().Waiting != 2 {
		t.Errorf("%d were dropped, and %d are left", n, b.Stats().Waiting)
	}
	if state := b.StateDuringRetry(t, d, dead); state.Waiting != 1 || state.Held != 0 {
		t.Errorf("during a retry, the queue has %+v", state)
	}
}

// What a consumer has of a queue that is deleted goes with it.
func TestReturnToADeletedQueue(t *testing.T) {
	b := &broker.Memory{}
	d, dead := address.Destination{Routing: address.Anycast, Name: "q"}, address.Destination{Routing: address.Anycast, Name: "dead"}
	if err := b.Create(broker.Address{Destination: d, Settings: broker.Settings{Attempts: 1, DeadLetter: dead}}); err != nil {
		t.Fatal(err)
	}
	taken := make(receiver, 1)
	consume(t, b, d, taken, 1)
	if err := b.Send(d, &broker.Message{To: d, QoS: 1}); err != nil {
		t.Fatal(err)
	}
	b.Delete(d)
	(<-taken).Return(true)
	if b.Has(dead) {
		t.Error("it is a dead letter")
	}
}
