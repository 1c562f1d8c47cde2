package broker

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

var twinQueues = []string{"plain", "ring?ring-size=9", "values?last-value=true", "solo?exclusive=true", "dead"}

// A twin is a broker that a seed drives. It logs all that a client could see, so two twins can be compared.
type twin struct {
	fixture
	log     *journaltest.Log // nil in memory
	window  int
	random  *rand.Rand
	clients []*client
	sent    int
	due     map[int64]bool
	groups  bool // otherwise messages are delayed; see TestPagedBrokerBehavesLikeOneInMemory
	seen    []string
}

// A client is a consumer or browser that is given its deliveries from any goroutine.
type client struct {
	Consumer
	mu   sync.Mutex
	has  []*Delivery
	news []string
}

func (c *client) Deliver(d *Delivery) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.has = append(c.has, d)
	c.news = append(c.news, fmt.Sprint(describe(d.Message), d.Attempt, d.Again, d.QoS(), len(d.Matched)))
}

func describe(all ...*Message) (text string) {
	for _, m := range all {
		text += fmt.Sprint("<", strings.TrimRight(string(m.Body), "."), m.size(), m.To, m.Stored, m.Headers, m.User, ">")
	}
	return text
}

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func (w *twin) see(all ...any) { w.seen = append(w.seen, fmt.Sprintln(all...)) }

func (w *twin) start(t *testing.T) {
	settings := Settings{Messages: 60, Attempts: 4, Rest: 1500500 * time.Microsecond, DeadLetter: queueAt("dead")}
	w.fixture, w.clients = newFixture(t, settings), nil
	w.Configure(func(name string) Settings {
		if name == "dead" {
			return Settings{}
		}
		return settings
	})
	if w.resources().window = w.window; w.log != nil {
		w.log = w.log.Crash()
		w.must(w.Restore(w.log.Open(t)))
	}
}

func (w *twin) message() *Message {
	r := w.random
	w.sent++
	to := oneOf(r, queueAt("plain"), queueAt(oneOf(r, twinQueues...)), topicAt(oneOf(r, "t.a", "t.b")))
	m := textTo(to, fmt.Sprint(w.sent, strings.Repeat(".", r.IntN(3)*r.IntN(90))))
	m.LastValue, m.User, m.Retain = oneOf(r, "", "", "x", "y"), oneOf(r, "", "ann", "bob"), r.IntN(9) == 0
	m.AddProperty("n", r.IntN(4))
	m.SetPriority(oneOf(r, 4, 4, 4, 4, 2, 7))
	if w.groups {
		m.Group = oneOf(r, "", "g", "h", "i")
	} else {
		m.DeliverAt = DeliveryTime(oneOf(r, 0, 0, r.Int64N(9)*1000+100))
		for m.DeliverAt != 0 && w.due[m.DeliverAt] { // in a tie, a higher priority overtakes a message that is being read
			m.DeliverAt++
		}
		w.due[m.DeliverAt] = true
	}
	if r.IntN(8) == 0 {
		m.Expires = time.Now().Add(time.Duration(r.IntN(20))*time.Second + 700*time.Millisecond)
	}
	w.must(w.ensure(m.To))
	return m
}

func (w *twin) source() Queue {
	if w.random.IntN(3) > 0 {
		return w.queue(oneOf(w.random, "plain", oneOf(w.random, twinQueues...)))
	}
	name := oneOf(w.random, "t.a", "t.*")
	q, err := w.Subscription(ID{Name: name}, w.tables().addresses.settings(name))
	w.must(err)
	w.must(q.Collect(Binding{Filter: name, Pattern: name == "t.*", QoS: 1}))
	return q
}

func (w *twin) selector() *Selector {
	return selecting(w.t, oneOf(w.random, "", "", "", "n = 0", "n > 1", "JMSXDeliveryCount > 1"))
}

// settlement ends one of a client's deliveries, as far as it has any.
func (w *twin) settlement(c *client) []Settlement {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.has) == 0 {
		return nil
	}
	i := w.random.IntN(len(c.has))
	d := c.has[i]
	c.has = slices.Delete(c.has, i, i+1)
	if d.Seen(); w.random.IntN(12) == 0 {
		d.Decline()
	}
	return []Settlement{{d, oneOf(w.random, Accepted, Accepted, Returned, Returned, Rejected)}}
}

func (w *twin) use(c *client) {
	switch r := w.random; r.IntN(12) {
	case 0:
		c.Close()
		w.clients = slices.DeleteFunc(w.clients, func(x *client) bool { return x == c })
	case 1:
		c.Grant(r.IntN(9))
		w.see("unused credit", c.Consumer.Drain())
	case 2:
		c.Suspend()
		synctest.Wait()
		c.Resume(c)
	case 3:
		w.see(CommitWait(w, Batch{Sends: []*Message{w.message()}, Settlements: w.settlement(c)}))
	case 4, 5, 6:
		c.Grant(1 + r.IntN(4))
	default:
		for _, s := range w.settlement(c) {
			s.Delivery.Giver.Settle(s.Delivery, s.Outcome)
		}
	}
}

func (w *twin) inspect() {
	r := w.random
	at := queueAt(oneOf(r, twinQueues...))
	switch r.IntN(7) {
	case 0:
		w.see(describe(w.source().Browse()...))
	case 1:
		w.must(w.source().BrowsePages(w.selector(), 1+r.IntN(5), func(page []*Message) error {
			w.see(describe(page...))
			return nil
		}))
	case 2:
		messages, n, err := w.Peek(at, r.IntN(3)*r.IntN(30))
		w.see(describe(messages...), n, err)
	case 3:
		w.see(w.Purge(at, r.IntN(9)))
	case 4:
		w.see(w.Requeue(queueAt("dead"), RequeueOptions{Limit: 1}))
	case 5:
		w.source().Add(&Message{To: topicAt("t.a"), Stored: true}, Binding{Filter: "t.a", QoS: 1})
	case 6:
		w.Sweep()
	}
}

func (w *twin) step() {
	switch n := w.random.IntN(40); {
	case n < 2 && len(w.clients) < 6:
		c, err := &client{}, error(nil)
		o := ConsumerOptions{Selector: w.selector(), Priority: w.random.IntN(2), Browse: w.random.IntN(6) == 0}
		c.Consumer, err = w.source().Consume(c, o)
		w.must(err)
		w.clients = append(w.clients, c)
	case n < 4:
		w.inspect()
	case n < 5:
		w.see(w.SendAll([]*Message{w.message(), w.message(), w.message()}))
	case n < 22 && len(w.clients) > 0:
		w.use(oneOf(w.random, w.clients...))
	case n == 22:
		time.Sleep(time.Second)
	default:
		m := w.message()
		w.see(w.Send(m.To, m))
	}
	time.Sleep(time.Millisecond) // so that no two timers are due at once
	synctest.Wait()
	for i, c := range w.clients {
		if len(c.news) > 0 {
			w.see("client", i, "got", c.news)
			c.news = nil
		}
	}
	w.see(w.States(), w.Drops.Counts(), w.usages())
	w.seeFigures()
}

// seeFigures also checks that the figures of a queue add up. A page knows its messages' ages in whole seconds.
func (w *twin) seeFigures() {
	for _, name := range twinQueues {
		in, err := w.Inspect(QueueName{At: queueAt(name)})
		if err != nil {
			continue
		}
		q := w.findQueue(QueueName{At: queueAt(name)})
		held := 0
		for _, holder := range in.Holders {
			held += holder.Held
		}
		q.mu.Lock()
		counted, limits := *q.capacity.recent(), *q.capacity.limits()
		if replay := q.capacity.replay; replay != nil {
			limits.size += replay.size
		}
		q.mu.Unlock()
		gained := int(counted.in) - int(counted.out)
		if held != in.Held || in.Bytes != limits.size || in.MemoryBytes > in.Bytes || in.Delayed > in.Waiting ||
			w.log == nil && gained != in.Waiting+in.Held {
			panic(fmt.Sprintf("%s has %+v after %+v", name, in, counted))
		}
		w.see(in.Delayed, in.Retrying, in.Bytes, in.In, in.Out, in.Failed, time.Now().Add(-in.Oldest).Unix())
	}
}

// checkPages compares what a queue counts of its pages with the pages, and returns how many descriptors it has.
func (q *queue) checkPages(t *testing.T) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	found := pager{q: q, unpageable: q.pager.unpageable}
	groups := []*heldGroup{nil}
	for _, entry := range q.backlog.groups.ranked() {
		groups = append(groups, entry.item)
	}
	for _, g := range groups {
		var last Position
		for _, d := range q.backlog.listOf(g).appendTo(nil) {
			all := []descriptor{{number: d.number, priority: d.Message.Priority()}}
			if d.page != nil {
				all = slices.Collect(d.page.descriptors())
				found.pages, found.messages = found.pages+1, found.messages+len(all)
			}
			for _, s := range all {
				if s.number <= last[s.priority] || all[0].number != d.number || s.priority != d.Message.Priority() {
					t.Fatalf("%s: number %d is out of place", q.label, s.number)
				}
				last[s.priority], found.bytes = s.number, found.bytes+s.size
				if g != nil {
					found.asideBytes += s.size
				}
			}
		}
	}
	if found != q.pager {
		t.Fatalf("%s counts %+v, and has %+v", q.label, q.pager, found)
	}
	return found.messages + q.delayed.pagedOut
}

// runTwin returns what clients saw, and how many messages were paged out at most.
func runTwin(t *testing.T, seed uint64, log *journaltest.Log, window, restarts int) (seen []string, stubs int) {
	synctest.Test(t, func(t *testing.T) {
		w := &twin{log: log, window: window, random: rand.New(rand.NewPCG(seed, 24)), groups: seed%2 == 0}
		w.due = map[int64]bool{}
		for range restarts + 1 {
			w.start(t)
			for range 600 / (restarts + 1) {
				w.step()
				for _, q := range w.allQueues() {
					stubs = max(stubs, q.checkPages(t))
				}
			}
			w.must(w.Sync())
			if log != nil {
				w.resources().journal.Close()
				w.Unload()
			}
		}
		seen = w.seen
	})
	return seen, stubs
}

// With a window of a few messages or none, clients see exactly what they see without paging: beside a broker in memory,
// and across crashes beside one whose window is never full. No message has both a group and a delay: such a one may
// miss its chance to overtake those of lower priority that are already set aside for its consumer.
func TestPagedBrokerBehavesLikeOneInMemory(t *testing.T) {
	tier.Integration(t)
	for seed := range tier.EachSeed(60) {
		reference, restarts := (*journaltest.Log)(nil), 0
		if seed%4 > 1 {
			reference, restarts = &journaltest.Log{}, 3
		}
		want, _ := runTwin(t, seed, reference, 1<<30, restarts)
		got, stubs := runTwin(t, seed, &journaltest.Log{}, []int{1, 1000, 4000}[seed%3], restarts)
		for i := range want {
			if got[i] != want[i] {
				t.Fatalf("seed %d, after\n%s\ngot  %s\nwant %s", seed, want[max(i-4, 0):i], got[i], want[i])
			}
		}
		if stubs < 5 {
			t.Errorf("seed %d: at most %d messages were paged out", seed, stubs)
		}
	}
}
