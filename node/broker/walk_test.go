package broker

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/runtime/address"
)

// check says what is wrong in what a queue counts and lists. It looks at nothing that a count was made from.
func (q *queue) check() (wrong []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	expect := func(what string, is, should int) {
		if is != should {
			wrong = append(wrong, fmt.Sprintf("%s: %d, and not %d", what, is, should))
		}
	}
	bytes, values := 0, 0
	walk := func(name string, l *list, each func(d *Delivery) bool) int {
		n := 0
		var before *Delivery
		for d := l.first; d != nil; before, d = d, d.next {
			n++
			if d.previous != before || before != nil && before.number >= d.number || !each(d) {
				wrong = append(wrong, fmt.Sprintf("%s: %q has no place there", name, strings.TrimRight(string(d.Message.Body), "\x00")))
			}
		}
		if l.last != before {
			wrong = append(wrong, name+": its last is another one")
		}
		expect(name, l.count, n)
		return n
	}
	walkAll := func(name string, l *priorityList, each func(d *Delivery) bool) (n int) {
		for s := l.used; s != 0; s = s.rest() {
			n += walk(name, l.level(s.highest()), each)
		}
		expect(name, l.count, n)
		return n
	}
	waits := func(d *Delivery) bool {
		bytes += d.Message.size()
		if v := q.options.lastValueOf(d.Message); v != "" {
			values++
			return d.consumer == nil && q.backlog.latest[v] == d
		}
		return d.consumer == nil
	}
	walkAll("waiting", q.backlog.ready(), func(d *Delivery) bool { return waits(d) && d.blocked == nil && d.backoff == nil })
	walkAll("resting", &q.backlog.backoff, func(d *Delivery) bool { return waits(d) && d.blocked == nil && d.backoff != nil })
	blocked, hungry := 0, 0
	for _, c := range q.consumers.active() {
		blocked += walkAll("blocked", &c.blocked, func(d *Delivery) bool {
			return waits(d) && d.blocked == c && d.backoff == nil && c.credit == 0 && q.dispatcher.groupConsumer(d) == c
		})
		for key, g := range c.groups {
			walkAll("aside", &g.aside, func(d *Delivery) bool { return waits(d) && d.Message.Group == key && d.backoff == nil })
			if g.aside.count > 0 && c.credit > 0 && !g.atLimit() {
				wrong = append(wrong, "somebody would take what is set aside")
			}
		}
		if c.credit > 0 {
			hungry++
		}
	}
	for _, d := range q.backlog.ready().appendTo(nil) {
		for i, c := range q.consumers.active() {
			mine := c.scan == nil || c.wants(d) && (q.dispatcher.groupConsumer(d) == nil || q.dispatcher.groupConsumer(d) == c)
			if c.credit > 0 && mine && (i == 0 || !q.options.firstOnly) {
				wrong = append(wrong, "somebody would take what waits")
			}
		}
		if c := q.dispatcher.groupConsumer(d); c != nil && c.blocked.count > 0 && deliveryOrder(c.blocked.last(), d) > 0 {
			wrong = append(wrong, fmt.Sprintf("%s passes one of its group", d.Message.Body))
		}
	}
	expiring := 0
	var at Position
	for _, d := range q.backlog.all() {
		expiring += int(bit(!d.Message.Expires.IsZero()))
		if q.backlog.firstUnread(&at) != d || q.backlog.oldest().number > d.number {
			wrong = append(wrong, fmt.Sprintf("the indexes misplace message %d", d.number))
		}
		at[d.Message.Priority()] = d.number
	}
	expect("expiring", len(q.expiry.expiring), expiring)
	expect("blocked", q.backlog.blocked, blocked)
	expect("hungry", q.consumers.withCredit(), hungry)
	expect("bytes", q.backlog.size(), bytes)
	for c := range q.consumers.members {
		walkAll("held", &c.held, func(d *Delivery) bool {
			bytes += d.Message.size()
			return d.consumer == c
		})
	}
	for _, d := range q.delayed.pending {
		bytes += d.Message.size()
	}
	expect("bytes in the quota", q.capacity.own.size, bytes)
	expect("messages in the quota", q.capacity.own.messages, q.backlog.count()+q.held()+q.delayed.Len())
	expect("values", len(q.backlog.latest), values)
	if ring := q.options.ringSize; ring > 0 && (q.backlog.count() > ring || q.backlog.count() > 1 && q.backlog.size() > q.capacity.settings().Bytes) {
		wrong = append(wrong, fmt.Sprintf("%d of %d bytes wait in a ring of %d", q.backlog.count(), q.backlog.size(), ring))
	}
	return wrong
}

// Whatever happens to a queue in whatever order, it counts right, nothing is lost or comes twice, and what stands for a
// value is the last of it.
func TestWalk(t *testing.T) {
	tier.Integration(t)
	for _, parameters := range []string{"", "last-value=true", "ring-size=5", "last-value=true&ring-size=15", "exclusive=true", "purge-on-no-consumers=true"} {
		t.Run(parameters, func(t *testing.T) {
			for seed := range tier.EachSeed(100) {
				synctest.Test(t, func(t *testing.T) { stroll(t, seed, parameters) })
				if t.Failed() {
					return
				}
			}
		})
	}
}

// stroll does a thousand things to a queue.
func stroll(t *testing.T, seed uint64, parameters string) {
	const most = 6000 // bytes
	r := rand.New(rand.NewPCG(seed, 2))
	extended := seed%2 == 1 // with selectors, priorities and delays
	b := &Memory{Budget: budget.New(1 << 30)}
	defer checkNoLeak(t, b)
	at := address.Destination{Routing: address.Anycast, Name: "q", Parameters: parameters}
	letters := address.Destination{Routing: address.Anycast, Name: "dead"}
	if err := b.Create(Address{Destination: at, Settings: Settings{Messages: 20, Bytes: most, Attempts: 6, Rest: time.Second, DeadLetter: letters}}); err != nil {
		t.Fatal(err)
	}
	one, err := b.Queue(at)
	if err != nil {
		t.Fatal(err)
	}
	q := one.(*queue)
	var workers []*worker // some of whom are away
	sent, last, done, tries := 0, map[string]string{}, map[string]int{}, map[string]int{}
	message := func() *Message {
		sent++
		m := &Message{To: at, QoS: 1, Body: fmt.Append(nil, sent, string(make([]byte, r.IntN(300))))}
		if r.IntN(2) == 0 {
			m.Group = string(rune('a' + r.IntN(4)))
		}
		if q.options.lastValue && r.IntN(2) == 0 {
			m.LastValue = string(rune('v' + r.IntN(4)))
		}
		if r.IntN(8) == 0 {
			m.Expires = time.Now().Add(time.Duration(r.IntN(10_000)) * time.Millisecond)
		}
		if extended {
			m.AddProperty("n", r.IntN(4))
			m.SetPriority(3 + r.IntN(3))
			if m.LastValue == "" && r.IntN(8) == 0 {
				m.DeliverAt = DeliveryTime(r.Int64N(5000))
			}
		}
		return m
	}
	finish := func(d *Delivery) { d.Accept(); done[string(d.Message.Body)]++ }
	told := map[string]bool{} // whether it is for ever
	tell := func(all ...*Message) {
		before := q.backlog.size()
		if b.SendAll(all) != nil {
			return
		}
		for _, m := range all {
			told[string(m.Body)] = m.Expires.IsZero()
			if q.backlog.size() > most && q.backlog.size() > before {
				t.Fatalf("seed %d: %d bytes wait after a message", seed, q.backlog.size())
			}
			if m.LastValue != "" {
				last[m.LastValue] = string(m.Body)
			}
		}
	}
	steps := []func(w *worker){
		func(*worker) { tell(message()) },
		func(*worker) { tell(message()) },
		func(*worker) { tell(message()) },
		func(*worker) { tell(message(), message(), message()) },
		func(*worker) {
			w := &worker{}
			o := ConsumerOptions{Priority: r.IntN(2), RetriesAlone: seed%4 >= 2}
			if extended {
				o.Selector = selecting(t, []string{"", "n = 0", "n < 2", "n > 0"}[r.IntN(4)])
			}
			if w.Consumer, err = q.Consume(w, o); err != nil {
				t.Fatal(err)
			}
			workers = append(workers, w)
		},
		func(w *worker) { w.Grant(1 + r.IntN(4)) },
		func(w *worker) { w.Suspend() },
		func(w *worker) { w.Consumer.Revoke(r.IntN(3)) },
		func(w *worker) { w.Resume(w) },
		func(w *worker) {
			w.Close()
			w.has = nil
			workers = slices.DeleteFunc(workers, func(x *worker) bool { return x == w })
		},
		func(*worker) { time.Sleep(time.Duration(r.IntN(3000)) * time.Millisecond); synctest.Wait() },
	}
	settle := func(w *worker) {
		if len(w.has) == 0 {
			return
		}
		i := r.IntN(len(w.has))
		d := w.has[i]
		body := string(d.Message.Body)
		if d.Attempt != tries[body]+1 || d.Again != (tries[body] > 0) {
			t.Fatalf("seed %d: attempt %d of what was tried %d times; again: %t", seed, d.Attempt, tries[body], d.Again)
		}
		w.has = slices.Delete(w.has, i, i+1)
		if extended && r.IntN(10) == 0 {
			d.Decline()
		}
		switch r.IntN(4) {
		case 0:
			d.Return(false)
		case 1:
			tries[body]++
			d.Return(true)
		default:
			finish(d)
		}
	}
	steps = append(steps, slices.Repeat(steps[5:6], r.IntN(6))...) // some take more than comes, and some finish less than they take
	steps = append(steps, slices.Repeat([]func(*worker){settle}, 1+r.IntN(6))...)
	for step := range 1000 {
		i := r.IntN(len(steps))
		w := &worker{}
		if len(workers) > 0 {
			w = workers[r.IntN(len(workers))]
		} else if i > 3 {
			i = 4
		}
		if len(workers) > 4 && i == 4 {
			continue
		}
		steps[i](w)
		if wrong := q.check(); len(wrong) > 0 {
			t.Fatalf("seed %d, step %d, which is %d: %q", seed, step, i, wrong)
		}
	}
	for _, w := range workers {
		w.Close()
	}
	if parameters == "purge-on-no-consumers=true" && len(workers) > 0 && len(q.Browse()) > 0 {
		t.Fatalf("seed %d: %d wait for nobody", seed, len(q.Browse()))
	}
	w := employ(t, q, 1<<20)
	time.Sleep(time.Hour) // whatever rests comes
	synctest.Wait()
	for _, d := range w.has {
		finish(d)
	}
	if dead, err := b.Queue(letters); err == nil {
		for _, m := range dead.Browse() {
			done[string(m.Body)]++
		}
	}
	for body, n := range done {
		if _, ok := told[body]; n != 1 || !ok {
			t.Fatalf("seed %d: %s came to its end %d times", seed, body, n)
		}
	}
	for value, body := range last {
		if told[body] && done[body] == 0 && q.options.ringSize == 0 {
			t.Fatalf("seed %d: the last %s is lost, %q", seed, value, body)
		}
	}
	for body, lasting := range told {
		if lasting && done[body] == 0 && (parameters == "" || parameters == "exclusive=true") {
			t.Fatalf("seed %d: %q is lost", seed, body)
		}
	}
	if wrong := q.check(); len(wrong) > 0 || q.held() != 0 || q.backlog.count() != 0 {
		t.Fatalf("seed %d: in the end %q, %d are held and %d wait", seed, wrong, q.held(), q.backlog.count())
	}
}
