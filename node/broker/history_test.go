package broker

import "testing"

func TestAMessageThatIsRetainedWhileASubscriptionStartsComesOnlyInItsTurn(t *testing.T) {
	f := newFixture(t, Settings{})
	retain := func(topic, body string) *Message {
		m := textTo(topicAt(topic), body)
		m.Retain = true
		f.must(f.post(m))
		return &Message{To: m.To, Stored: true}
	}
	older := retain("state.a", "before")
	hold, err := f.Memory.HoldHistory("state.#", true, "")
	f.must(err)
	defer hold.Release()
	retain("state.b", "first")
	newer := retain("state.b", "second")

	q := f.subscribe("")
	binding := Binding{Filter: "state.#", Pattern: true, QoS: 1}
	cursor, err := hold.Collect(q, binding, true, func() {})
	f.must(err)
	cursor.AddRetained(older, binding)
	cursor.AddRetained(newer, binding)
	f.holds(q, "before")
}
