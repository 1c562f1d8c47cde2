package topics

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/positions"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newOwner() *Owner {
	memory := budget.New(16 << 20)
	b := &broker.Memory{Budget: memory}
	must(0, b.Create(broker.Address{Destination: topicOf("news")}))
	return &Owner{
		Broker: b, Budget: memory, Resolver: must(destinations.New("localhost", destinations.Config{}, b)),
		Auth: auth.New(must(auth.NewRules("localhost", destinations.Config{})), auth.Options{}),
		Late: func(time.Time) time.Duration { return 0 },
	}
}

func publish(o *Owner) {
	must(0, o.Broker.Send(topicOf("news"), &broker.Message{To: topicOf("news"), Body: []byte("x")}))
}

// A subscriber has come after one message, and left before another. Its next request is changed in one way.
func TestOnlyItsOwnTicketLetsASubscriberContinue(t *testing.T) {
	longAgo := time.Unix(1, 0)
	changes := map[string]func(*Subscription, *Request){
		"nothing":              func(*Subscription, *Request) {},
		"an earlier position":  func(_ *Subscription, r *Request) { r.Place.After-- },
		"a future position":    func(_ *Subscription, r *Request) { r.Place.After += 5 },
		"a future range":       func(_ *Subscription, r *Request) { r.Place.Handled = positions.Ranges{9, 0} },
		"another history":      func(_ *Subscription, r *Request) { r.Place.History++ },
		"another filter":       func(_ *Subscription, r *Request) { r.Filter, r.Pattern = "#", true },
		"another client":       func(_ *Subscription, r *Request) { r.Consumer = "eve" },
		"another standing":     func(_ *Subscription, r *Request) { r.Standing = "logged out" },
		"no ticket":            func(_ *Subscription, r *Request) { r.Place.Ticket = nil },
		"half of a ticket":     func(_ *Subscription, r *Request) { r.Place.Ticket = r.Place.Ticket[:9] },
		"a voided ticket":      func(s *Subscription, _ *Request) { s.Void() },
		"a token long expired": func(s *Subscription, r *Request) { r.Place.Ticket = s.Ticket("", longAgo, false) },
		"a forged start": func(s *Subscription, r *Request) {
			forged := terms{Serial: s.Terms.Serial, Issued: s.Terms.Issued}.sign(nil, r.Consumer, "")
			signature := r.Place.Ticket[len(r.Place.Ticket)-signatureSize:]
			r.Place.Ticket = slices.Concat(forged[:len(forged)-signatureSize], signature)
			r.Place.After = 0
		},
	}
	for name, change := range changes {
		synctest.Test(t, func(t *testing.T) {
			o := newOwner()
			older := must(o.Open(Request{Filter: "news", Consumer: "bob"})) // keeps the first message in the history
			publish(o)
			r := Request{Filter: "news", Consumer: "ann"}
			s := must(o.Open(r))
			r.Place = &positions.Place{History: s.History, After: s.Terms.Start}
			r.Place.Ticket = s.Ticket("", time.Time{}, false)
			s.End(o.absence(time.Minute))
			publish(o)

			change(s, &r)
			again := must(o.Open(r))
			_, missed := again.Hold.ReadBack(again.Hold.Progress(), 2, 1<<20)
			if want := name == "nothing"; again.Resumed != want || (len(missed) == 1) != want || len(missed) > 1 {
				t.Errorf("with %s: resumed is %t, and it may read %d messages", name, again.Resumed, len(missed))
			}

			again.End(broker.Absence{})
			older.End(broker.Absence{})
			time.Sleep(time.Minute + 2*time.Second)
			if left := o.Budget.UsedBy(budget.AbsentSubscribers) | o.Budget.UsedBy(budget.Subscriptions); left != 0 {
				t.Errorf("with %s: %d bytes stay charged", name, left)
			}
		})
	}
}
