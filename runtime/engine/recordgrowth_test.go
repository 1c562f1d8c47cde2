package engine

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
)

// A loaded backend has one client, and a load of which its operations must not get more costly.
type loaded struct {
	*backend
	client   *runtimeHost
	withheld []Event
}

func (l *loaded) post(from *runtimeHost, to address.Address, lane string, deadline uint64) {
	if from.left {
		return
	}
	m := l.message(from, to)
	m.Size = 10
	m.Lane = lane
	m.Deadline = deadline
	l.tell(from, m)
}

func (l *loaded) send(lane string)    { l.post(l.host(), l.client.name, lane, 3600_000) }
func (l *loaded) receive(lane string) { l.post(l.client, l.host().name, lane, 3600_000) }

// keepsDeliveries makes the backend's listeners slow.
func (l *loaded) keepsDeliveries(answer Event) bool {
	_, taken := answer.(*DeliveryTaken)
	if taken {
		l.withheld = append(l.withheld, answer)
	}
	return taken
}

// loads add their item i.
var loads = map[string]func(l *loaded, i int){
	"messages to a peer that left": func(l *loaded, i int) {
		if i == 0 {
			l.leave(l.client)
		}
		l.send("")
	},
	"messages to a silent peer": func(l *loaded, _ int) {
		l.client.slow = true
		l.send("")
	},
	"messages to a slow listener": func(l *loaded, _ int) {
		l.client.busy = true
		l.send("")
	},
	"messages without a node": func(l *loaded, i int) {
		if i == 0 {
			l.tell(l.host(), &StubChanged{Stub: 1, Status: StatusDisconnected})
			l.client.left = true
		}
		l.send("")
	},
	"messages to an unknown name": func(l *loaded, i int) {
		if i == 0 {
			l.client.name = numberedName(0)
			l.client.left = true
		}
		l.send("")
	},
	"messages from an unconfirmed name": func(l *loaded, i int) {
		if i == 0 {
			l.client.name = numberedName(0)
			l.tell(l.client, &EndpointRegistered{Address: l.client.name})
			l.withhold = func(Event) bool { return true }
		}
		l.receive("")
	},
	"unfinished deliveries": func(l *loaded, _ int) {
		l.withhold = l.keepsDeliveries
		l.receive("")
	},
	"lanes": func(l *loaded, i int) {
		l.receive(fmt.Sprint(i))
		l.send(fmt.Sprint(i))
	},
	"listeners": func(l *loaded, i int) {
		name := l.host().name.Join(fmt.Sprint(i))
		l.tell(l.host(), &EndpointRegistered{Address: name})
		if i%10 == 0 { // so that the session's table of flows grows too, and is not full at both sizes
			l.post(l.client, name, "", 0)
			l.tell(l.host(), &MessagePosted{Msg: uint64(1e6 + i), From: name, To: l.client.name, Size: 10})
		}
	},
	"peers": func(l *loaded, _ int) { l.request(l.addClient()) },
}

var operations = []struct {
	name string
	do   func(l *loaded, i int)
}{
	{"send", func(l *loaded, _ int) { l.send("") }},
	{"receive", func(l *loaded, _ int) { l.receive("") }},
	{"acknowledge", func(l *loaded, _ int) {
		if len(l.withheld) > 1 { // not the oldest, so that done cannot advance
			l.tell(l.host(), l.withheld[1])
			l.withheld = append(l.withheld[:1], l.withheld[2:]...)
		}
		if len(l.client.unfinished) > 0 {
			l.tell(l.client, l.client.unfinished[0])
			l.client.unfinished = l.client.unfinished[1:]
		}
		l.pass(25)
	}},
	{"request and reply", func(l *loaded, _ int) {
		request := l.message(l.host(), l.client.name)
		request.Answer = 60_000
		l.tell(l.host(), request)
		if l.client.left {
			return
		}
		reply := l.message(l.client, l.host().name)
		reply.Response = true
		l.tell(l.client, reply)
		l.tell(l.host(), &AnswerReceived{Msg: request.Msg})
	}},
	{"open a lane", func(l *loaded, i int) { l.send(fmt.Sprint("new-", i)) }},
	{"expire", func(l *loaded, _ int) {
		l.post(l.host(), l.client.name, "", 5)
		l.pass(10)
	}},
}

type recordCost struct{ written, encoded int }

// costsBeside returns the cost of the records of each operation.
func costsBeside(t *testing.T, load func(*loaded, int), size int) (costs []recordCost) {
	l := &loaded{backend: newBackend(t, Config{Compact: true, Resident: true, Quiet: true})}
	l.client = l.addClient()
	l.request(l.client)
	for i := range size {
		load(l, i)
	}
	l.pass(100)
	core := l.host().core
	series := core.Changes(nil, true)
	l.stepped = func([]Effect) { series = append(series, core.Changes(nil, false)...) }
	for _, operation := range operations {
		before := recordCost{len(series), core.records.Encoded()}
		for i := range 5 {
			operation.do(l, i)
		}
		costs = append(costs, recordCost{len(series) - before.written, core.records.Encoded() - before.encoded})
	}
	restored, err := Restore(series)
	if err != nil || !bytes.Equal(restored.Snapshot(), core.Snapshot()) {
		t.Fatalf("the records restore another state: %v", err)
	}
	return costs
}

func TestRecordsCostNoMoreAtTenTimesTheSize(t *testing.T) {
	const usual = 60
	for name, load := range loads {
		t.Run(name, func(t *testing.T) {
			small, large := costsBeside(t, load, usual), costsBeside(t, load, 10*usual)
			for i, operation := range operations {
				a, b := small[i], large[i]
				t.Logf("%s: %+v, then %+v", operation.name, a, b)
				// Larger numbers take more bytes.
				if b.written > a.written*5/4 || b.encoded > a.encoded*5/4 {
					t.Errorf("%s costs more", operation.name)
				}
			}
		})
	}
}
