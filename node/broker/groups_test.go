package broker

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/address"
)

// worker is a Receiver that is through with messages one after the other.
type worker struct {
	Consumer
	has []*Delivery
}

func (w *worker) Deliver(d *Delivery) { w.has = append(w.has, d) }

func employ(t *testing.T, q Queue, credit int) *worker {
	t.Helper()
	w := &worker{}
	var err error
	if w.Consumer, err = q.Consume(w, ConsumerOptions{}); err != nil {
		t.Fatal(err)
	}
	w.Grant(credit)
	return w
}

func grouped(t *testing.T, parameters ...string) (b *Memory, q Queue, send func(group string, n int)) {
	t.Helper()
	b = &Memory{}
	d := address.Destination{Routing: address.Anycast, Name: "q", Parameters: strings.Join(parameters, "&")}
	if err := b.Create(Address{Destination: d}); err != nil {
		t.Fatal(err)
	}
	q, err := b.Queue(d)
	if err != nil {
		t.Fatal(err)
	}
	return b, q, func(group string, n int) {
		t.Helper()
		if err := b.Send(d, &Message{To: d, QoS: 1, Group: group, Body: fmt.Append(nil, n)}); err != nil {
			t.Fatal(err)
		}
	}
}

// withoutScanning runs work, and fails if it reads the queue's waiting messages other than the first and the last.
// It takes the messages out of their deliveries meanwhile, so that a scan panics. A scan that only compares sequence
// numbers stops too early, and is caught when it inserts there.
func withoutScanning(t *testing.T, q Queue, work func()) {
	t.Helper()
	backlog := &q.(*queue).backlog
	before := backlog.all()
	var restores []func()
	for _, d := range before[1 : len(before)-1] {
		message, number := d.Message, d.number
		restores = append(restores, func() { d.Message, d.number = message, number })
		d.Message, d.number = nil, math.MaxUint64
	}
	work()
	for _, restore := range restores {
		restore()
	}
	for _, d := range backlog.all() {
		if d.next != nil && d.next.number < d.number {
			t.Fatalf("a scan has put message %d before %d", d.number, d.next.number)
		}
	}
}

// A group whose consumer is slow costs the others nothing, however much of it waits.
func TestSlowGroup(t *testing.T) {
	_, q, send := grouped(t)
	employ(t, q, 1)
	send("slow", 0)
	fast := employ(t, q, 1<<20)
	send("fast", 0)
	const messages = 60_000
	for n := range messages - 1000 {
		send("slow", n)
	}
	withoutScanning(t, q, func() {
		for n := range 1000 {
			send("slow", n)
			send("fast", n)
		}
	})
	if len(fast.has) != 1001 || len(q.Browse()) != messages {
		t.Errorf("%d came and %d wait", len(fast.has), len(q.Browse()))
	}
}

// Whatever consumers do, the messages of a group are handled in their order, each once.
func TestGroupsKeepTheirOrder(t *testing.T) {
	tier.Integration(t)
	for seed := range tier.EachSeed(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		_, q, send := grouped(t)
		sent, next := make([]int, 5), make([]int, 5)
		workers := []*worker{employ(t, q, 1), employ(t, q, 3)}
		for step := 0; step < 2000 || len(q.Browse()) > 0 || len(workers[0].has)+len(workers[1].has) > 0; step++ {
			i := r.IntN(2)
			w := workers[i]
			switch k := r.IntN(20); {
			case k == 0:
				w.Close()
				workers[i] = employ(t, q, 1+r.IntN(4))
			case k == 1: // all that it has is refused
				had := w.has
				w.has = nil
				for _, d := range had {
					d.Return(false)
				}
				w.Grant(len(had))
			case k < 10 && step < 2000:
				group := r.IntN(len(sent))
				send(fmt.Sprint(group), sent[group])
				sent[group]++
			case len(w.has) > 0:
				d := w.has[0]
				w.has = w.has[1:]
				var group int
				if _, err := fmt.Sscan(d.Message.Group, &group); err != nil {
					t.Fatal(err)
				}
				if string(d.Message.Body) != fmt.Sprint(next[group]) {
					t.Fatalf("seed %d: %s of group %d, and not %d", seed, d.Message.Body, group, next[group])
				}
				next[group]++
				d.Accept()
				w.Grant(1)
			}
		}
		for group := range sent {
			if next[group] != sent[group] {
				t.Errorf("seed %d: %d of %d of group %d were handled", seed, next[group], sent[group], group)
			}
		}
	}
}

// What waits for a consumer goes to others as soon as he takes nothing more, and not with the next message.
func TestGroupOfWhoSuspends(t *testing.T) {
	_, q, send := grouped(t)
	slow := employ(t, q, 1)
	send("a", 0)
	fast := employ(t, q, 10)
	send("a", 1)
	slow.Suspend()
	if len(slow.has) != 1 || len(fast.has) != 1 {
		t.Errorf("%d and %d came", len(slow.has), len(fast.has))
	}
}

// What consumers leave of their groups goes back among what others left, in no more than the time that it takes to look at it once.
func TestGroupsThatAreLeft(t *testing.T) {
	tier.Integration(t)
	_, q, send := grouped(t)
	slow := []*worker{employ(t, q, 1), employ(t, q, 1)}
	send("a", 0)
	send("b", 0)
	last := employ(t, q, 1)
	const messages = 99_000
	for n := range messages {
		send(string(rune('a'+n%2)), n)
	}
	start := time.Now()
	for _, w := range slow {
		w.Close()
	}
	if took := time.Since(start); took > 10*time.Second || len(last.has) != 1 || len(q.Browse()) != messages+1 { // it was half a minute
		t.Errorf("%d came and %d wait after %v", len(last.has), len(q.Browse()), took)
	}
}

// Where one consumer gets all, those who stand by cost nothing while he is busy.
func TestGroupsOfWhoGetsAll(t *testing.T) {
	_, q, send := grouped(t, "exclusive=true")
	first, second := employ(t, q, 1), employ(t, q, 1)
	const messages = 60_000
	sendMany := func(from, to int) {
		for n := from; n < to; n++ {
			send(string(rune('a'+n%2)), n)
		}
	}
	sendMany(0, messages-1000)
	withoutScanning(t, q, func() { sendMany(messages-1000, messages) })
	if len(first.has) != 1 || len(second.has) != 0 {
		t.Errorf("%d and %d came", len(first.has), len(second.has))
	}
	chief := &worker{}
	var err error
	if chief.Consumer, err = q.Consume(chief, ConsumerOptions{Priority: 1}); err != nil {
		t.Fatal(err)
	}
	chief.Grant(2)
	first.Grant(1)
	if len(chief.has) != 2 || len(first.has) != 1 {
		t.Errorf("%d came to who is first by now, and %d to who was", len(chief.has), len(first.has))
	}
}

// Who is away for a moment has his place when he is back, and the queue is not nobody's meanwhile.
func TestPlaceOfWhoIsAway(t *testing.T) {
	_, q, send := grouped(t, "max-consumers=2", "purge-on-no-consumers=true")
	away, other := employ(t, q, 1), employ(t, q, 0)
	away.Suspend()
	if _, err := q.Consume(other, ConsumerOptions{}); !errors.Is(err, ErrExclusive) {
		t.Errorf("a third one of two: %v", err)
	}
	other.Close()
	if _, err := q.Consume(other, ConsumerOptions{Exclusive: true}); !errors.Is(err, ErrExclusive) {
		t.Errorf("one for himself, of two: %v", err)
	}
	send("", 0)
	employ(t, q, 0).Close()
	away.Resume(away)
	away.Grant(1)
	if len(away.has) != 1 {
		t.Errorf("%d came to who was away", len(away.has))
	}
}
