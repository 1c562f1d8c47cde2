package engine

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
)

const many = 1000

// meter takes a record after each Step of a backend.
type meter struct {
	*backend
	series  []byte
	largest int
}

func newMeter(t *testing.T, c Config) *meter {
	m := &meter{backend: newBackend(t, c)}
	for range many {
		m.request(m.addClient())
	}
	m.pass(5000)
	return m
}

// measure fails if an action needs a whole record, or one above limit bytes, or if the records are wrong.
func (m *meter) measure(what string, limit int, action func()) {
	m.t.Helper()
	core := m.host().core
	m.series = core.Changes(nil, true)
	m.largest = 0
	m.stepped = func([]Effect) {
		record := core.Changes(nil, false)
		if record[1] == 1 {
			m.t.Fatalf("%s: a whole record", what)
		}
		m.series = append(m.series, record...)
		m.largest = max(m.largest, len(record))
	}
	action()
	m.stepped = func([]Effect) {}
	m.t.Logf("%s: at most %d bytes, of %d", what, m.largest, len(core.Snapshot()))
	if m.largest == 0 || m.largest > limit {
		m.t.Errorf("%s: the largest record has %d bytes, want 1 to %d", what, m.largest, limit)
	}
	restored, err := Restore(m.series)
	if err != nil || !bytes.Equal(restored.Snapshot(), core.Snapshot()) {
		m.t.Fatalf("%s: the records restore another state: %v", what, err)
	}
}

func (m *meter) measureRequest(beside string) {
	m.t.Helper()
	client := m.runtimes[1]
	before := client.taken
	m.measure("a request beside "+beside, 1000, func() { m.request(client) })
	if client.taken != before+1 {
		m.t.Fatalf("beside %s, the client got %d messages", beside, client.taken-before)
	}
}

func (m *meter) postToEach(to func(i int) address.Address) {
	for i := range many {
		m.tell(m.host(), m.message(m.host(), to(i)))
	}
}

func numberedName(i int) address.Address {
	return address.MustParse(fmt.Sprint("hyperty://d/other-", i))
}

func TestARecordDoesNotGrowWithOtherPeers(t *testing.T) {
	m := newMeter(t, Config{Compact: true, Resident: true, Quiet: true})
	others := m.runtimes[2:]
	m.measureRequest("idle clients")

	// Each state is added to those before.
	others[0].slow = true
	m.postToEach(func(int) address.Address { return others[0].name })
	m.measureRequest("messages to a slow peer")
	m.leave(others[1])
	m.postToEach(func(int) address.Address { return others[1].name })
	m.measureRequest("messages to a peer that left")
	m.postToEach(func(int) address.Address { return numberedName(0) })
	m.measureRequest("messages to an unknown name")
	m.postToEach(numberedName)
	m.measureRequest("messages to many unknown names")
	m.measure("a message to another unknown name", 1000, func() {
		m.tell(m.host(), m.message(m.host(), numberedName(many)))
	})

	m.withhold = func(answer Event) bool { _, taken := answer.(*DeliveryTaken); return taken }
	for _, client := range others[2:] {
		m.tell(client, m.message(client, m.host().name))
	}
	m.withhold = func(Event) bool { return false }
	m.measureRequest("unfinished deliveries")

	for _, client := range others[2:] {
		m.leave(client)
	}
	m.postToEach(func(i int) address.Address { return others[i%len(others)].name })
	m.measureRequest("messages to many peers that left")

	for i := range many {
		m.tell(m.host(), &EndpointRegistered{Address: numberedName(2*many + i)})
	}
	m.measureRequest("many endpoints")
	m.measure("a new endpoint", 1000, func() { m.tell(m.host(), &EndpointRegistered{Address: there}) })
	m.measure("a new client", 1200, func() { m.request(m.addClient()) })
}

func TestRoutineEventsNeedSmallRecords(t *testing.T) {
	m := newMeter(t, Config{Compact: true, Resident: true})
	host := m.host()
	m.measure("a peer arrives", 1200, func() { m.request(m.addClient()) })
	m.measure("a peer leaves", 1000, func() { m.leave(m.runtimes[2]) })
	m.measure("PINGs and timeouts", 1000, func() {
		m.runtimes[3].slow = true
		m.tell(host, m.message(host, m.runtimes[3].name))
		m.pass(10_000)
	})
	m.measure("a late timer", 1000, func() {
		m.now += 60_000
		m.tell(host, &TimePassed{})
	})
	m.measure("statistics and a snapshot", 300, func() {
		host.core.Snapshot()
		m.tell(host, &StatsAsked{Job: 1})
	})
	m.measure("a sweep after a long gap", 1000, func() {
		m.now += 20 * 3600_000
		m.tell(host, &TimePassed{})
	})
}

func TestAResidentCoreHasTheOrdinaryTotals(t *testing.T) {
	const clients = 100
	for _, resident := range []bool{false, true} {
		for _, restored := range []bool{false, true} {
			b := newBackend(t, Config{Compact: true, Resident: resident != restored})
			for range clients {
				b.request(b.addClient())
			}
			for _, client := range b.runtimes[1:] {
				b.leave(client)
			}
			core, err := Restore(b.host().core.Snapshot())
			if err != nil {
				t.Fatal(err)
			}
			if restored {
				core.Step(b.now, &Restored{Wall: 1_700_000_001_000, Resident: resident})
			}
			for range 4 { // the clients become dormant
				b.now += 12 * 3600_000
				core.Step(b.now, &TimePassed{})
			}
			want := 64
			if resident {
				want = clients
			}
			if got := len(core.sessions.Stats()); got != want {
				t.Errorf("resident %t, restored %t: %d sessions, want %d", resident, restored, got, want)
			}
		}
	}
}
