package broker

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
	"github.com/hyroute/hyroute/runtime/address"
)

// Concurrent workers move tokens by transaction, dead-lettering and requeueing. No record may end inside a move.
func TestEveryCrashKeepsEachMessageOnce(t *testing.T) {
	log, settings, tokens := &journaltest.Log{}, Settings{DeadLetter: queueAt("dead")}, []string{"a", "b", "c", "d"}
	f := restoreFixture(t, log, settings)
	for _, token := range tokens {
		f.must(f.post(textTo(queueAt(token), token)))
	}
	first := log.Len()
	var workers sync.WaitGroup
	for _, token := range tokens {
		got := make(hand, 1)
		c, err := f.queue(token).Consume(got, ConsumerOptions{})
		f.must(err)
		workers.Go(func() {
			for range 100 {
				c.Grant(2)
				(<-got).Reject()
				_, refused := f.Requeue(queueAt("dead"), RequeueOptions{})
				move := Batch{
					Sends: []*Message{textTo(queueAt(token), token)}, Settlements: []Settlement{{<-got, Accepted}},
				}
				if err := CommitWait(f, move); err != nil || refused != nil {
					t.Error(err, refused)
				}
			}
		})
	}
	workers.Wait()
	for n := first; n <= log.Len(); n++ {
		var found []string
		for _, q := range restoreFixture(t, log.CrashAt(n), settings).allQueues() {
			for _, m := range q.Browse() {
				found = append(found, string(m.Body))
			}
		}
		if slices.Sort(found); !slices.Equal(found, tokens) {
			t.Fatalf("a crash after record %d leaves %v", n, found)
		}
	}
}

func TestDeadLetterKeepsEveryFieldAndItsOrigin(t *testing.T) {
	log, settings, sections := &journaltest.Log{}, Settings{DeadLetter: queueAt("dead")}, []byte("head body footer")
	m := &Message{
		To: queueAt("q"), Body: sections[5:9], ContentType: "a", ReplyTo: "b", CorrelationID: "c", LastValue: "d",
		Group: "e", Origin: "f", User: "g", ID: "h", Type: "i", Text: true, QoS: 2, Retain: true, Stored: true,
		Mandatory: true, Durable: true, BodyInAMQP: true, priority: -2, Timestamp: -5, DeliverAt: 7, AMQP: sections,
		Expires: time.UnixMilli(1 << 50), Headers: []Header{{"k", "1"}}, Types: []PropertyType{IntProperty},
		TraceState: "k=v", Info: `{"role":"teacher"}`,
	}
	// A send sets these, or a delivery stores them.
	unstored := []string{"failure", "Bulk", "arrival", "Repeated", "LastWill"}
	for field, value := range reflect.ValueOf(*m).Fields() {
		if value.IsZero() && !slices.Contains(unstored, field.Name) {
			t.Errorf("Message.%s is not covered: store it, or list it here", field.Name)
		}
	}
	f := restoreFixture(t, log, settings)
	restart := func() {
		f.must(f.Sync())
		log = log.Crash()
		f = restoreFixture(t, log, settings)
	}
	f.must(f.post(m))
	for want := *m; ; want.Expires, want.Origin = (time.Time{}), "" {
		if restart(); !reflect.DeepEqual(f.queue("q").Browse(), []*Message{&want}) {
			t.Fatalf("got %+v, want %+v", f.queue("q").Browse()[0], want)
		}
		if want.Origin == "" {
			return
		}
		employ(t, f.queue("q"), 1).has[0].Reject()
		restart()
		_, err := f.Requeue(queueAt("dead"), RequeueOptions{})
		f.must(err)
	}
}

func TestBackoffAndExpiryContinueAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, settings := &journaltest.Log{}, Settings{Rest: time.Minute}
		f := restoreFixture(t, log, settings)
		f.put("failing")
		w := f.worker(ConsumerOptions{}, 3)
		for range 3 {
			f.got(w, "failing")[0].Return(true)
		}
		f.put("expiring", func(m *Message) { m.Expires = time.Now().Add(time.Second) })
		time.Sleep(40 * time.Second)
		f = restoreFixture(t, log.Crash(), settings)
		w = f.worker(ConsumerOptions{}, 2)
		f.got(w, "")
		w.Close()
		time.Sleep(21 * time.Second)
		if d := f.got(f.worker(ConsumerOptions{}, 2), "failing")[0]; d.Attempt != 4 {
			t.Errorf("attempt %d, want 4", d.Attempt)
		}
	})
}

func TestRestoreUnderAnotherConfiguration(t *testing.T) {
	log := &journaltest.Log{}
	f := restoreFixture(t, log, Settings{})
	for i := range 3 {
		f.put(fmt.Sprint(i))
	}
	f = newFixture(t, Settings{Messages: 1})
	f.Budget.SetLimit(1)
	f.must(f.Restore(log.Crash().Open(t)))
	f.holds(f.queue("q"), "0 1 2")
	f.Budget.SetLimit(1 << 20)
	f.fails(f.post(textTo(queueAt("q"), "3")), ErrFull)

	other := &Memory{Syntax: address.Syntax{Separator: '/', One: '+', Any: '#'}}
	if err := other.Restore(log.Crash().Open(t)); !strings.Contains(fmt.Sprint(err), "separator") {
		t.Errorf("another syntax: %v", err)
	}
}

func TestFullDiskRefusesOnlyWhatItWouldStore(t *testing.T) {
	log, temporary := &journaltest.Log{}, queueAt("replies")
	f := restoreFixture(t, log, Settings{})
	f.put("waiting")
	log.Full.Store(true)
	temporary.Temporary = true
	f.fails(f.post(textTo(queueAt("q"), "refused")), ErrDiskFull)
	f.must(f.post(textTo(temporary, "reply")))
	f.must(f.post(&Message{To: topicAt("t"), Body: []byte("QoS 0")}))
	f.must(CommitWait(f, Batch{Settlements: []Settlement{{employ(t, f.queue("q"), 1).has[0], Accepted}}}))
	if s := restoreFixture(t, log.Crash(), Settings{}).Stats(); s.Waiting != 0 || s.Queues != 1 {
		t.Errorf("restored %+v", s)
	}
}

func TestStoppedBrokerConfirmsNothingAndFreesItsMemory(t *testing.T) {
	log := &journaltest.Log{}
	f := restoreFixture(t, log, Settings{})
	f.put("stored")
	log.Pause()
	result := make(chan error)
	f.Commit(Batch{Sends: []*Message{textTo(queueAt("q"), "unsynced")}}, func(err error) { result <- err })
	f.resources().journal.Close()
	f.fails(<-result, ErrDoubt)
	f.fails(f.post(textTo(queueAt("q"), "late")), journal.ErrStopped)
	if f.Unload(); f.Budget.Used() != 0 || f.Drops.Counts()["deleted"] != 0 {
		t.Errorf("%d bytes are in use, and the drops are %v", f.Budget.Used(), f.Drops.Counts())
	}
	f = restoreFixture(t, log.Crash(), Settings{})
	f.holds(f.queue("q"), "stored")
}

func TestBacklogBeyondTheBudgetCanBeDeadLettered(t *testing.T) {
	tier.Integration(t)
	log, settings := &journaltest.Log{}, Settings{DeadLetter: queueAt("dead")}
	f := restoreFixture(t, log, settings)
	for range 5000 {
		f.must(f.ensure(queueAt("q")))
		f.must(f.Stage(textTo(queueAt("q"), "job")))
	}
	f.must(f.Sync())
	f = newFixture(t, settings)
	f.Budget.SetLimit(1 << 20)
	f.must(f.Restore(log.Crash().Open(t)))
	employ(t, f.queue("q"), 0)
	got := make(hand, 5000)
	c, err := f.queue("q").Consume(got, ConsumerOptions{})
	f.must(err)
	c.Grant(5000)
	for range 5000 {
		(<-got).Reject()
	}
	if n := len(f.queue("dead").Browse()); n != 5000 {
		t.Errorf("%d dead letters, and the drops are %v", n, f.Drops.Counts())
	}
	employ(t, f.queue("q"), 0) // there is still room for clients
}

func TestReplacedParametersDoNotReturn(t *testing.T) {
	for _, named := range []string{"", "named"} {
		log, to := &journaltest.Log{}, queueAt("q")
		to.Queue = named
		for _, to.Parameters = range []string{"ring-size=1", ""} {
			f := newFixture(t, Settings{})
			f.must(f.ensure(to))
			_, err := f.Queue(to)
			f.must(err)
			log = log.Crash()
			f.must(f.Restore(log.Open(t)))
			f.must(f.Send(to, textTo(to, "kept")))
		}
		f := restoreFixture(t, log.Crash(), Settings{})
		q, err := f.Queue(to)
		f.must(err)
		f.holds(q, "kept kept")
	}
}

func TestFullDiskRefusesRequeue(t *testing.T) {
	log := &journaltest.Log{}
	f := restoreFixture(t, log, Settings{DeadLetter: queueAt("dead")})
	f.put("failed")
	employ(t, f.queue("q"), 1).has[0].Reject()
	log.Full.Store(true)
	_, err := f.Requeue(queueAt("dead"), RequeueOptions{})
	f.fails(err, ErrDiskFull)
	f.holds(f.queue("dead"), "failed")
}
