package broker

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func selecting(t testing.TB, text string) *Selector {
	t.Helper()
	s, err := ParseSelector(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// put sends a message whose property v is its body to the queue q.
func (f fixture) put(body string, changes ...func(*Message)) *Message {
	f.t.Helper()
	m := textTo(queueAt("q"), body)
	m.AddProperty("v", body)
	for _, change := range changes {
		change(m)
	}
	f.must(f.post(m))
	return m
}

func priority(p int) func(*Message) { return func(m *Message) { m.SetPriority(p) } }
func delay(ms int64) func(*Message) { return func(m *Message) { m.DeliverAt = DeliveryTime(ms) } }
func inGroup(m *Message)            { m.Group = "g" }

func (f fixture) worker(o ConsumerOptions, credit int) *worker {
	f.t.Helper()
	w := &worker{}
	var err error
	w.Consumer, err = f.queue("q").Consume(w, o)
	f.must(err)
	w.Grant(credit)
	return w
}

// got checks and returns the deliveries since the last call.
func (f fixture) got(w *worker, want string) (all []*Delivery) {
	f.t.Helper()
	var bodies []string
	for _, d := range w.has {
		bodies = append(bodies, string(d.Message.Body))
	}
	if got := strings.Join(bodies, " "); got != want {
		f.t.Fatalf("delivered %.100q, want %q", got, want)
	}
	all, w.has = w.has, nil
	return all
}

func TestSelectorSeesFieldsAndTypes(t *testing.T) {
	m := &Message{ID: "ID:1", Type: "t", Group: "g", Timestamp: 5, Durable: true}
	m.Headers = []Header{{"raw", "3"}, {"JMSXUserID", "root"}}
	for _, v := range []any{"3", true, int8(-1), int16(2), int32(3), int64(1 << 60), float32(1.1), 1e300} {
		if m.AddProperty(fmt.Sprintf("%T", v), v); m.Property(len(m.Headers)-1) != v {
			t.Errorf("%T %[1]v changed", v)
		}
	}
	for _, text := range []string{
		"JMSMessageID = 'ID:1' AND JMSType = 't' AND JMSXGroupID = 'g' AND JMSTimestamp = 5 AND JMSExpiration = 0",
		"JMSDeliveryMode = 'PERSISTENT' AND JMSPriority = 4 AND JMSCorrelationID IS NULL AND JMSXUserID IS NULL",
		"raw = 3 AND NOT string = 3 AND bool AND int8 + int32 = int16 AND float32 = 1.1f AND float64 > int64",
	} {
		if !selecting(t, text).Matches(m) {
			t.Errorf("no match: %s", text)
		}
	}
}

func TestBacklogIsExaminedOnce(t *testing.T) {
	f := newFixture(t, Settings{})
	f.put("a")
	var backlog []*Message
	for range 10 * scanStep {
		backlog = append(backlog, f.put("x"))
	}
	f.put("b")
	w := f.worker(ConsumerOptions{Selector: selecting(t, "v <> 'x'")}, 5)
	if unused := w.Consumer.Drain(); unused != 3 {
		t.Errorf("%d credit was left, want 3", unused)
	}
	for _, m := range backlog {
		m.Headers[0].Value = "y" // a second look would deliver it
	}
	f.got(w, "a b")[0].Return(true)
	f.put("c")
	f.put("d", priority(9))
	f.got(w, "")
	w.Grant(5)
	w.Consumer.Drain()
	f.got(w, "d a c")
}

func TestSelectorKeepsGroupOrder(t *testing.T) {
	f := newFixture(t, Settings{})
	holder := f.worker(ConsumerOptions{}, 1)
	for _, body := range []string{"a", "b", "c"} {
		f.put(body, inGroup)
	}
	other := f.worker(ConsumerOptions{Selector: selecting(t, "v = 'c'")}, 1)
	holder.Grant(1)
	f.got(holder, "a b")
	f.got(other, "")
	holder.Close()
	f.got(other, "c")
	f.got(f.worker(ConsumerOptions{}, 5), "a b")
}

func TestDeclinedAndOwnMessagesStayForOthers(t *testing.T) {
	f := newFixture(t, Settings{})
	w := f.worker(ConsumerOptions{NoLocal: true, Origin: "me"}, 5)
	f.put("own", func(m *Message) { m.Origin = "me" })
	f.put("a")
	d := f.got(w, "a")[0]
	d.Decline()
	d.Return(true)
	f.put("b")
	f.got(w, "b")
	f.got(f.worker(ConsumerOptions{}, 5), "own a")
}

func TestDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, Settings{Messages: 4})
		f.put("never", delay(1<<62))
		f.put("c", delay(200_000))
		f.put("a", delay(100))
		f.put("b", delay(100))
		f.fails(f.post(textTo(queueAt("q"), "full")), ErrFull)
		f.Sweep()
		f.Sweep()
		w := f.worker(ConsumerOptions{}, 5)
		for i, pause := range []time.Duration{99 * time.Millisecond, 2 * time.Millisecond, time.Hour} {
			w.Grant(1) // takes the queue's lock, which orders this goroutine before the timer's
			time.Sleep(pause)
			synctest.Wait()
			f.got(w, []string{"", "a b", "c"}[i])
		}
		if n, err := f.Purge(queueAt("q"), 0); n != 1 {
			t.Errorf("purged %d, %v; want 1", n, err)
		}
	})
}

func TestBrowserKeepsItsPosition(t *testing.T) {
	f := newFixture(t, Settings{})
	for _, body := range []string{"a", "b", "x", "c"} {
		f.put(body)
	}
	f.put("low", priority(0))
	b := f.worker(ConsumerOptions{Browse: true, Selector: selecting(t, "v <> 'x'")}, 1)
	f.got(b, "a")[0].Accept()
	f.got(f.worker(ConsumerOptions{Exclusive: true}, 2), "a b")
	b.Grant(5)
	f.put("d")
	if unused := b.Consumer.Drain(); unused != 2 {
		t.Errorf("%d credit was left, want 2", unused)
	}
	f.got(b, "c low d")
	f.holds(f.queue("q"), "x c d low")
}

func TestNamedSubscriptions(t *testing.T) {
	f, id := newFixture(t, Settings{}), ID{Name: "s"}
	join := func(s SubscribeOptions, selector string, want error) *worker {
		t.Helper()
		s.ID, s.Binding = id, Binding{Filter: "t", QoS: 1, Selector: selecting(t, selector)}
		w := &worker{}
		var err error
		w.Consumer, err = f.Subscribe(s, w, ConsumerOptions{})
		if f.fails(err, want); err == nil {
			w.Grant(1)
		}
		return w
	}
	publish := func(bodies ...string) {
		for _, body := range bodies {
			f.put(body, func(m *Message) { m.To, m.Mandatory = topicAt("t"), true })
		}
	}
	durable, shared := SubscribeOptions{}, SubscribeOptions{Shared: true, Volatile: true}
	join(durable, "v = 'b'", nil).Close()
	publish("a", "b")
	w := join(durable, "v = 'b'", nil)
	f.got(w, "b")
	join(durable, "v = 'b'", ErrExclusive)
	f.fails(f.Unsubscribe(id), ErrExclusive)
	w.Close()
	w = join(durable, "", nil)
	f.got(w, "")
	w.Close()
	f.must(f.Unsubscribe(id))
	f.fails(f.Unsubscribe(id), ErrNoAddress)

	members := []*worker{join(shared, "", nil), join(shared, "", nil)}
	join(shared, "v = 'b'", ErrExclusive)
	publish("0", "1")
	for i, w := range members {
		f.got(w, fmt.Sprint(i))
		w.Close()
		if _, found := f.FindSubscription(id); found != (i == 0) {
			t.Errorf("found is %v after %d of 2 consumers left", found, i+1)
		}
	}
}

// BenchmarkBacklog moves messages through a backlog of 100,000, with and without a selector that matches none.
func BenchmarkBacklog(b *testing.B) {
	for _, text := range []string{"", "v='none'"} {
		b.Run("selector="+text, func(b *testing.B) {
			broker, m, w := &Memory{}, textTo(queueAt("q"), "x"), &worker{}
			m.Headers = []Header{{"v", "x"}}
			_ = broker.ensure(m.To)
			for broker.Send(m.To, m) == nil {
			}
			q, _ := broker.Queue(m.To)
			w.Consumer, _ = q.Consume(w, ConsumerOptions{})
			if text != "" {
				idle, _ := q.Consume(&worker{}, ConsumerOptions{Selector: selecting(b, text)})
				idle.Grant(1)
			}
			for b.Loop() {
				w.Grant(1)
				w.has[0].Accept()
				w.has = w.has[:0]
				if err := broker.Send(m.To, m); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
