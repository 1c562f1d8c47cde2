package engine

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/records"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/address"
)

// walk does random things to a backend. Its answers come late, in another order or never, so that entries of each
// table change in Steps in which nothing else reaches them.
type walk struct {
	*backend
	draw     *rand.Rand
	withheld []Event
}

var walkRules = []string{
	"",
	`{"path":{"rules":[{"decision":"wait"}]}}`,
	`{"path":{"rules":[{"decision":"never"}]}}`,
	`{"message":{"rules":[{"decision":"ask"}]}}`,
	`{"path":{"rules":[{"decision":"ask"}]}}`,
}

func pick[T any](w *walk, choices ...T) T { return choices[w.draw.IntN(len(choices))] }

func (w *walk) client() *runtimeHost { return pick(w, w.runtimes[1:]...) }

func (w *walk) place() address.Address {
	topic := address.MustParse("comm://d/o/changes")
	return pick(w, w.client().name, w.client().name, w.host().name, w.host().name.Join("x"), numberedName(0), topic)
}

// noteEffects prepares the answers that the backend's node does not give.
func (w *walk) noteEffects(effects []Effect) {
	for _, effect := range effects {
		var answer Event
		switch f := effect.(type) {
		case *AskApplication:
			answer = &ApplicationAnswered{Job: f.Job, Decision: pick(w, "yes", "no", "wait", "never")}
		case *DialPeer:
			answer = pick[Event](w, &StubChanged{Stub: f.Stub, Status: StatusLive},
				&SignalReceived{Peer: f.Peer, Kind: "refuse", Attempt: f.Attempt})
		case *AnswerPeer:
			answer = &StubChanged{Stub: f.Stub, Status: pick(w, StatusLive, StatusFailed)}
		case *PathChanged:
			answer = &StubParallel{Stub: f.Stub, Parallel: true}
		default:
			continue
		}
		w.withheld = append(w.withheld, answer)
	}
}

func (w *walk) delay(answer Event) bool {
	if w.draw.IntN(2) == 0 {
		return false
	}
	if taken, ok := answer.(*DeliveryTaken); ok && w.draw.IntN(3) == 0 {
		answer = &DeliveryRefused{Delivery: taken.Delivery, Reason: "refused"}
	}
	w.withheld = append(w.withheld, answer)
	return true
}

func (w *walk) post() {
	m := w.message(w.host(), w.place())
	m.Deadline = pick[uint64](w, 0, 3000)
	m.Answer = pick[uint64](w, 0, 2000)
	m.Sliding = pick(w, false, true)
	m.Plain = pick(w, false, false, true)
	m.Automatic = pick(w, false, true)
	w.tell(w.host(), m)
}

func (w *walk) actOnClient(client *runtimeHost) {
	switch w.draw.IntN(9) {
	case 0:
		w.leave(client)
	case 1:
		client.left = false
		w.tell(w.host(), &RegistrationNotified{Address: client.name.Join("registration"), Status: "live"})
	case 2:
		w.owners[client.name] = pick(w, client.url, w.client().url, address.Address{})
	case 3: // it starts again without its state
		c := client.core.config
		c.Wall += uint64(w.now)
		c.Seed = w.draw.Uint64()
		client.core, _, _ = New(c)
		w.tell(client, &StubChanged{Stub: 1, Status: StatusLive}, &EndpointRegistered{Address: client.name})
	case 4:
		w.tell(w.host(), &SignalReceived{Peer: client.url, Kind: "offer", Attempt: 1 + w.draw.Uint64N(5)})
	default:
		client.left = false
		w.tell(client, w.message(client, w.host().name))
	}
}

func (w *walk) rareEvent() Event {
	return pick[Event](w,
		&StubChanged{Stub: 1, Status: StatusDisconnected},
		&StubChanged{Stub: 1, Status: StatusLive}, &StubChanged{Stub: 1, Status: StatusLive, Resumed: true},
		&PolicyGiven{Rules: pick(w, walkRules...)},
		&EndpointRegistered{Address: w.place()}, &EndpointRegistered{Address: w.host().name},
		&EndpointUnregistered{Address: w.place()},
		&AnswerReceived{Msg: w.messages - w.draw.Uint64N(3), More: pick(w, false, true)},
		&ExplanationAsked{From: w.host().name, To: w.place()},
		&PeerListed{Peer: w.client().url, Addresses: []address.Address{w.place()}},
		&SocketMoved{}, &NetworkChanged{},
	)
}

func (w *walk) act() {
	switch n := w.draw.IntN(12); {
	case n < 2:
		w.post()
	case n < 4:
		w.actOnClient(w.client())
	case n < 6:
		w.tell(w.host(), w.rareEvent())
	case n < 7:
		w.pass(pick[Instant](w, 10, 300, 2500))
	case len(w.withheld) > 0:
		i := len(w.withheld) - 1 - w.draw.IntN(min(len(w.withheld), 3))
		answer := w.withheld[i]
		w.withheld = append(w.withheld[:i], w.withheld[i+1:]...)
		w.tell(w.host(), answer)
	}
}

func TestRecordsAddUpWhileAnswersAreLate(t *testing.T) {
	for seed := range tier.EachSeed(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := &walk{draw: rand.New(rand.NewPCG(seed, 2))}
			w.backend = newBackend(t, Config{Direct: seed%3 != 0, Compact: seed%2 == 0})
			core := w.host().core
			if seed%4 == 0 { // so that the tables overflow
				core.numbers.Flows = 4
				core.numbers.Peerings = 2
			}
			for range 4 {
				w.connect(Config{})
			}
			var checker records.Checker
			w.withhold = w.delay
			w.stepped = func(effects []Effect) {
				w.noteEffects(effects)
				if err := checker.Check(core); err != nil {
					t.Fatalf("at %d: %v", w.now, err)
				}
			}
			for range 300 {
				w.act()
			}
		})
	}
}
