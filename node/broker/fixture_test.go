package broker

import (
	"errors"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/runtime/address"
)

// fixture is a broker with a budget. When its test ends, deleting everything must free the whole budget.
type fixture struct {
	*Memory
	t *testing.T
}

func newFixture(t *testing.T, s Settings) fixture {
	f := fixture{&Memory{Budget: budget.New(32 << 20), Drops: drops.New(nil)}, t}
	f.Configure(func(string) Settings { return s })
	t.Cleanup(func() { checkNoLeak(t, f.Memory) })
	return f
}

func (b *Memory) ensure(d address.Destination) error { return b.tables().ensureAddress(d) }
func (b *Memory) allQueues() []*queue                { return b.tables().allQueues() }

func checkNoLeak(t *testing.T, b *Memory) {
	t.Helper()
	queues := b.allQueues()
	for p := range b.tables().addresses.all() {
		b.Delete(p.Destination)
	}
	for _, q := range b.allQueues() {
		q.Delete()
	}
	for _, q := range queues {
		q.mu.Lock()
		for q.loader.busy { // a read in progress holds memory until it ends
			q.yield()
		}
		q.mu.Unlock()
	}
	for _, kind := range budget.Kinds() {
		if n := b.Budget.UsedBy(kind); n != 0 {
			t.Errorf("an empty broker is charged %d bytes for %v", n, kind)
		}
	}
	if left := b.usages(); len(left) > 0 {
		t.Errorf("an empty broker counts storage: %v", left)
	}
	ts := b.tables()
	if n := len(ts.index.patterns.edges) + len(ts.index.exact) + len(ts.retained.names.edges); n != 0 {
		t.Errorf("an empty broker has %d index entries", n)
	}
}

func queueAt(name string) address.Destination {
	name, parameters, _ := strings.Cut(name, "?")
	return address.Destination{Routing: address.Anycast, Name: name, Parameters: parameters}
}

func topicAt(name string) address.Destination {
	return address.Destination{Routing: address.Multicast, Name: name}
}

func textTo(d address.Destination, body string) *Message {
	return &Message{To: d, Body: []byte(body), QoS: 1}
}

func (f fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f fixture) fails(err, want error) {
	f.t.Helper()
	if !errors.Is(err, want) {
		f.t.Fatalf("got error %v, want %v", err, want)
	}
}

// post creates the address and sends.
func (f fixture) post(m *Message) error {
	if err := f.Create(Address{Destination: m.To, Settings: f.tables().addresses.settings(m.To.Name)}); err != nil {
		return err
	}
	return f.Send(m.To, m)
}

func (f fixture) queue(name string) Queue {
	f.t.Helper()
	f.must(f.ensure(queueAt(name)))
	q, err := f.Queue(queueAt(name))
	f.must(err)
	return q
}

func (f fixture) bindTo(q Queue, filter string) error {
	return q.TryBind(Binding{Filter: filter, Pattern: strings.ContainsAny(filter, "*#"), QoS: 1})
}

func (f fixture) subscribe(name string, filters ...string) Queue {
	f.t.Helper()
	q, err := f.Subscription(ID{Name: name}, Settings{PerBinding: true})
	f.must(err)
	for _, filter := range filters {
		f.must(f.bindTo(q, filter))
	}
	return q
}

// holds checks the bodies that wait in a queue.
func (f fixture) holds(q Queue, want string) {
	f.t.Helper()
	var bodies []string
	for _, m := range q.Browse() {
		bodies = append(bodies, string(m.Body))
	}
	if got := strings.Join(bodies, " "); got != want {
		f.t.Errorf("the queue holds %q, want %q", got, want)
	}
}
