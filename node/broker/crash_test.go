package broker

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

var crashSettings = Settings{Messages: 12, Attempts: 3, DeadLetter: queueAt("dead")}

func restoreFixture(t *testing.T, log *journaltest.Log, s Settings) fixture {
	f := newFixture(t, s)
	f.must(f.Restore(log.Open(t)))
	return f
}

// A crashWalk makes random changes to a durable broker. The model of a crash is the running broker's own state, with
// unacknowledged messages back in their places and marked.
type crashWalk struct {
	fixture
	random  *rand.Rand
	workers []*worker
	sent    int
}

func pick[T any](w *crashWalk, all ...T) T { return all[w.random.IntN(len(all))] }

var crashQueues = []string{"plain", "ring?ring-size=3", "values?last-value=true", "dead"}

func (w *crashWalk) message() *Message {
	w.sent++
	m := textTo(pick(w, queueAt(pick(w, crashQueues...)), topicAt(pick(w, "t.a", "t.b"))), fmt.Sprint(w.sent))
	m.LastValue, m.Group, m.Retain = pick(w, "", "x", "y"), pick(w, "", "", "g"), pick(w, false, true)
	m.DeliverAt = DeliveryTime(pick[int64](w, 0, 0, 0, 1500))
	m.SetPriority(pick(w, 4, 4, 7))
	if w.random.IntN(12) == 0 {
		m.Body = nil
	}
	w.must(w.ensure(m.To))
	return m
}

func (w *crashWalk) subscription() Queue {
	q, err := w.Subscription(ID{Name: pick(w, "one", "two")}, crashSettings)
	w.must(err)
	return q
}

func (w *crashWalk) settlements() (all []Settlement) {
	for _, x := range w.workers {
		if len(x.has) > 0 && w.random.IntN(2) == 0 {
			x.has[0].Seen()
			all, x.has = append(all, Settlement{x.has[0], pick(w, Accepted, Returned, Returned, Rejected)}), x.has[1:]
			x.Grant(1)
		}
	}
	return all
}

// step makes one change. Refusals, as by a full queue, are part of the walk.
func (w *crashWalk) step() {
	binding := pick(w, Binding{Filter: "t.a", QoS: 1, Data: "data"}, Binding{Filter: "t.*", Pattern: true, QoS: 2},
		Binding{Filter: "t.b", QoS: 1, NoLocal: "me", Selector: selecting(w.t, "JMSPriority = 4")})
	switch w.random.IntN(20) {
	case 0, 1:
		w.workers = append(w.workers, employ(w.t, pick(w, w.subscription(), w.queue(pick(w, crashQueues...))), 2))
	case 2:
		if len(w.workers) > 0 {
			w.workers[0].Close()
			w.workers = w.workers[1:]
		}
	case 3, 4, 5:
		for _, s := range w.settlements() {
			s.Delivery.Giver.Settle(s.Delivery, s.Outcome)
		}
	case 6, 7:
		_ = CommitWait(w, Batch{Sends: []*Message{w.message(), w.message()}, Settlements: w.settlements()})
	case 8, 9:
		q := w.subscription()
		q.Bind(binding)
		q.Add(&Message{To: topicAt("t.a"), Stored: true}, binding)
	case 10, 11:
		w.administer(binding)
	case 12:
		time.Sleep(time.Second)
		synctest.Wait()
	default:
		_ = w.Stage(w.message())
	}
}

func (w *crashWalk) administer(binding Binding) {
	named := topicAt("t.a")
	named.Queue = "named"
	pick(w, w.Sweep, w.subscription().Delete,
		func() { w.subscription().Unbind(binding.Filter) },
		func() { _ = w.subscription().Collect(binding) },
		func() { w.Delete(w.message().To) },
		func() { _, _ = w.Queue(named) },
		func() { _, _ = w.Purge(queueAt("plain"), 2) },
		func() { _, _ = w.Requeue(queueAt("dead"), RequeueOptions{}) },
	)()
}

// afterCrash describes what a restart must find.
func afterCrash(b *Memory) string {
	var lines []string
	for p := range b.tables().addresses.all() {
		if lines = append(lines, p.String()); p.retained != nil {
			lines = append(lines, fmt.Sprintf("%s retains %s", p, p.retained.Body))
		}
	}
	for q := range b.tables().queues.all() {
		for _, x := range q.bindings.all() {
			binding := x.Binding
			binding.Guard = nil
			lines = append(lines, fmt.Sprint(q.label, binding, appendScope(nil, x.scope())))
		}
		lines = append(lines, q.label+describeSurvivors(q))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

func describeSurvivors(q *queue) (text string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	all, newest := q.backlog.all(), map[string]uint64{}
	for c := range q.consumers.members {
		all = c.held.appendTo(all)
	}
	for _, d := range all {
		if v := q.options.lastValueOf(d.Message); v != "" {
			newest[v] = max(newest[v], d.since)
		}
	}
	all = slices.DeleteFunc(all, func(d *Delivery) bool { return d.since < newest[q.options.lastValueOf(d.Message)] })
	slices.SortFunc(all, func(a, b *Delivery) int { return cmp.Compare(a.number, b.number) })
	if ring := q.options.ringSize; ring > 0 {
		limit := min(ring, max(1, q.capacity.settings().Messages-q.delayed.Len()))
		all = all[max(0, len(all)-limit):]
	}
	slices.SortFunc(all, deliveryOrder)
	for _, d := range append(all, q.delayed.sorted()...) {
		m, attempts := d.Message, d.Attempt
		if d.consumer != nil {
			attempts--
		}
		text += fmt.Sprintln(" ", string(m.Body), m.To, m.Stored, m.Headers, m.failure != nil, d.since == 0,
			attempts, d.Again || d.consumer != nil, len(d.Matched), d.QoS())
	}
	return text
}

func TestCrashAndReplay(t *testing.T) {
	tier.Integration(t)
	var compactions uint64
	const usualSeeds = 25
	for seed := range tier.EachSeed(usualSeeds) {
		synctest.Test(t, func(t *testing.T) {
			log := &journaltest.Log{}
			w := &crashWalk{fixture: restoreFixture(t, log, crashSettings), random: rand.New(rand.NewPCG(seed, 0))}
			for crash := range 12 {
				for range w.random.IntN(120) {
					w.step()
					w.must(w.Sync())
				}
				want := afterCrash(w.Memory)
				compactions += w.resources().journal.Stats().Compactions
				w.resources().journal.Close()
				log = log.Crash()
				w.fixture, w.workers = restoreFixture(t, log, crashSettings), nil
				if got := afterCrash(w.Memory); got != want {
					t.Fatalf("seed %d, crash %d: got\n%s\nwant\n%s", seed, crash, got, want)
				}
			}
			checkNoLeak(t, w.Memory)
			if live := w.resources().journal.Stats().LiveBytes; live > 10 { // the syntax
				t.Errorf("seed %d: an empty broker keeps %d bytes in its journal", seed, live)
			}
		})
	}
	if tier.Narrowed(usualSeeds) {
		return
	}
	if compactions == 0 {
		t.Error("the walks never compacted")
	}
}
