package destinations

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
	"github.com/hyroute/hyroute/runtime/address"
)

func resolverOf(text string, b broker.Broker) (*Resolver, error) {
	c, err := ReadConfig(strings.NewReader(text))
	if err != nil {
		return nil, err
	}
	return New("example.org", c, b)
}

func TestWhenFullComesFromTheFirstEntryThatSetsIt(t *testing.T) {
	r, err := resolverOf(`addressSettings:
  - {match: "a.#", maxMessages: 5}
  - {match: "a.b", whenFull: Drop}
  - {match: "a.*", whenFull: refuse}`, &broker.Memory{})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]broker.FullPolicy{
		"a.b": broker.DropWhenFull, "a.c": broker.RefuseWhenFull, "a.b.c": broker.RefuseIfLasting,
	} {
		if got := r.Settings(name).WhenFull; got != want {
			t.Errorf("%s: policy %d, want %d", name, got, want)
		}
	}
}

func TestBadPolicyOrDiskQuotaIsNamed(t *testing.T) {
	for text, want := range map[string]string{
		`addressSettings: [{match: a, whenFull: block}]`: "whenFull must be drop or refuse",
		`limits: {disk: 0}`:    "must be positive",
		`limits: {disk: 1MiB}`: "at least 4MiB",
	} {
		if _, err := resolverOf(text, &broker.Memory{}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestDiskQuotaReachesTheJournal(t *testing.T) {
	b, to := &broker.Memory{}, address.Destination{Routing: address.Anycast, Name: "q"}
	_, err := resolverOf(`limits: {disk: 4MiB}`, b)
	err = errors.Join(err, b.Restore(new(journaltest.Log).Open(t)), b.Create(broker.Address{Destination: to}))
	if err != nil {
		t.Fatal(err)
	}
	m := &broker.Message{To: to, Body: make([]byte, 3<<20), QoS: 1}
	if first, second := b.Send(to, m), b.Send(to, m); first != nil || !errors.Is(second, broker.ErrDiskFull) {
		t.Errorf("the sends gave %v and %v", first, second)
	}
}
