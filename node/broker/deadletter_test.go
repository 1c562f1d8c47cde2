package broker

import (
	"reflect"
	"testing"

	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

func TestDeadLetterNamesItsLastFailure(t *testing.T) {
	log := &journaltest.Log{}
	var f fixture
	restart := func() {
		log, f = log.Crash(), newFixture(t, Settings{})
		f.Configure(func(name string) Settings { return Settings{DeadLetter: queueAt(name + "2")} })
		f.must(f.Restore(log.Open(t)))
	}
	expect := func(queue string, headers []Header, types ...PropertyType) {
		t.Helper()
		for range 2 {
			m := f.queue(queue).Browse()[0]
			if !reflect.DeepEqual(m.Headers, headers) || !reflect.DeepEqual(m.Types, types) {
				t.Fatalf("%s has %v %v, want %v %v", queue, m.Headers, m.Types, headers, types)
			}
			f.must(f.Sync())
			restart()
		}
	}
	reject := func(queue, reason string) {
		d := employ(t, f.queue(queue), 1).has[0]
		d.Explain(reason)
		d.Reject()
	}
	restart()
	sent := []Header{{OriginalQueue, "forged"}, {"n", "1"}, {DeadLetterReason, "forged"}}
	f.put("job", func(m *Message) { m.Headers, m.Types = sent, []PropertyType{Untyped, IntProperty} })
	reject("q", "timeout")
	first := []Header{{"n", "1"}, {OriginalAddress, "queue:///q"}, {OriginalQueue, "q"}, {DeadLetterReason, "timeout"}}
	expect("q2", first, IntProperty)
	reject("q2", "")
	expect("q22", []Header{{"n", "1"}, {OriginalAddress, "queue:///q2"}, {OriginalQueue, "q2"}}, IntProperty)

	_, err := f.Requeue(queueAt("q22"), RequeueOptions{})
	f.must(err)
	expect("q2", first, IntProperty)
	_, err = f.Requeue(queueAt("q2"), RequeueOptions{})
	f.must(err)
	expect("q", sent, Untyped, IntProperty)
}
