package broker

import "testing"

func TestCommitIsAllOrNothing(t *testing.T) {
	f := newFixture(t, Settings{Messages: 1})
	in, out, audit := f.queue("in"), f.queue("out"), f.subscribe("s", "audit")
	f.must(f.ensure(topicAt("audit")))
	f.must(f.post(textTo(queueAt("in"), "job")))
	f.must(f.post(textTo(queueAt("out"), "blocker")))
	w := employ(t, in, 1)
	batch := Batch{
		Sends:       []*Message{textTo(topicAt("audit"), "done"), textTo(queueAt("out"), "result")},
		Settlements: []Settlement{{w.has[0], Accepted}},
	}
	f.fails(CommitWait(f, batch), ErrFull)
	w.Close()
	f.holds(in, "job")

	employ(t, out, 1).has[0].Accept()
	f.fails(CommitWait(f, batch), ErrSettled) // the job went back, and may run elsewhere
	f.holds(out, "")
	f.holds(audit, "")

	w = employ(t, in, 1)
	batch.Settlements[0].Delivery = w.has[0]
	f.must(CommitWait(f, batch))
	w.Close()
	f.holds(in, "")
	f.holds(out, "result")
	f.holds(audit, "done")
}

func TestCommitUsesTheRoomThatItFrees(t *testing.T) {
	f := newFixture(t, Settings{Messages: 1})
	f.must(f.post(textTo(queueAt("q"), "first")))
	ack, next := Settlement{employ(t, f.queue("q"), 1).has[0], Accepted}, textTo(queueAt("q"), "next")
	f.fails(CommitWait(f, Batch{Sends: []*Message{next, next}, Settlements: []Settlement{ack, ack}}), ErrFull)
	f.must(CommitWait(f, Batch{Sends: []*Message{next}, Settlements: []Settlement{ack}}))
	f.holds(f.queue("q"), "next")
}

func TestCommitOnABrokerThatIsNotAsync(t *testing.T) {
	f := newFixture(t, Settings{})
	f.must(f.post(textTo(queueAt("q"), "first")))
	plain, w := struct{ Broker }{f}, employ(t, f.queue("q"), 1)
	f.must(CommitWait(plain, Batch{Sends: []*Message{textTo(queueAt("q"), "next")}, Settlements: []Settlement{{w.has[0], Accepted}}}))
	w.Close()
	f.holds(f.queue("q"), "next")
}

func TestADeletedQueueRefusesBindings(t *testing.T) {
	f := newFixture(t, Settings{})
	q := f.subscribe("s", "t")
	q.Delete()
	f.fails(f.bindTo(q, "t"), ErrNoAddress)
}
