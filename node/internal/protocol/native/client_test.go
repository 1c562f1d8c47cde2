package native

import (
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/services"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

const (
	other = "runtime://a.example/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
	from  = me + "/destinations"
)

// post is a runtime that keeps what clients are sent.
type post chan sent

type sent struct {
	to, body string
	number   uint64
	again    bool
	done     func(error)
}

var errLost = errors.New("session reset")

func (p post) runtime() services.Runtime { return delivering{deliver: p.deliver} }

func (p post) deliver(delivery services.Delivery) {
	head, body, _ := strings.Cut(string(delivery.Value), "\n")
	var d message.DestinationDelivery
	if err := json.Unmarshal([]byte(head), &d); err != nil {
		panic(err)
	}
	p <- sent{delivery.To.String(), body, d.Delivery, d.Redelivered, delivery.Done}
}

// taken gives what was sent since, when nothing more comes.
func (p post) taken() (all []string) {
	synctest.Wait()
	for len(p) > 0 {
		x := <-p
		text := x.to[strings.LastIndexByte(x.to, '/')+1:] + " " + x.body
		if x.again {
			text += " again"
		}
		all = append(all, text)
	}
	return all
}

func withPost(t *testing.T) (*Service, post) {
	s, p := newService(t, &broker.Memory{}), make(post, 1000)
	s.Runtime = p.runtime()
	return s, p
}

func consume(t *testing.T, s *Service, runtime, name, life, queue string, credit int) {
	t.Helper()
	q := message.DestinationRequest{Do: "consume", At: "queue:///" + queue, To: runtime + "/destinations/" + name, Life: life, Credit: credit}
	if code := ask(t, s, runtime+"/destinations", q); code != 200 {
		t.Fatalf("%+v: %d", q, code)
	}
}

func send(t *testing.T, s *Service, queue string, bodies ...string) {
	t.Helper()
	for _, body := range bodies {
		done := make(chan uint64, 1)
		s.Handle(other+"/destinations", []byte(`{"do":"send","at":"queue:///`+queue+"\"}\n"+body),
			replyFunc(func(code uint64, _ message.DestinationAnswer) { done <- code }))
		if code := <-done; code != 200 {
			t.Fatalf("%d", code)
		}
	}
}

func expect(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%q, and not %q", got, want)
	}
}

// A connection that breaks for a moment costs nothing: what the client has stays its own, and others get what comes
// meanwhile.
func TestAwayForAMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := withPost(t)
		consume(t, s, me, "mine", "", "q", 2)
		send(t, s, "q", "1")
		first := <-p
		s.Present(me, false)
		synctest.Wait()
		send(t, s, "q", "2")
		expect(t, p.taken())
		time.Sleep(absenceGrace / 2)
		s.Present(me, true)
		expect(t, p.taken(), "mine 2")
		send(t, s, "q", "3", "4")
		expect(t, p.taken()) // its credit is as before
		ask(t, s, from, message.DestinationRequest{Do: "accept", To: first.to, Delivery: first.number})
		expect(t, p.taken(), "mine 3")
		s.Present(me, false)
		consume(t, s, other, "other", "", "q", 10)
		expect(t, p.taken(), "other 4")
		time.Sleep(absenceGrace)
		expect(t, p.taken())
		time.Sleep(2 * firstIsolation) // they are suspects, and wait for the job that the other consumer runs
		expect(t, p.taken())
		consume(t, s, other, "other", "", "q", 10) // until it shows that it is alive
		time.Sleep(aliveCheck)
		expect(t, p.taken(), "other 2 again", "other 3 again")
	})
}

// longLink is a runtime whose clients have a round trip of 1.5 s, and a backlog until the given time.
type longLink struct {
	services.Runtime
	movingUntil time.Time
}

func (l longLink) Progress(address.Address) pacing.Progress {
	movedAt := time.Now().Add(min(0, time.Until(l.movingUntil)))
	return pacing.Progress{RoundTrip: 1500 * time.Millisecond, MovedAt: movedAt}
}

func TestAConsumerOnASlowLinkKeepsItsMessages(t *testing.T) {
	for name, c := range map[string]struct {
		away bool
		want time.Duration
	}{
		"through a reconnect": {true, absenceGrace/2 + 6*1500*time.Millisecond},
		"behind a backlog":    {false, time.Hour + maxSilence},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, p := withPost(t)
			s.Runtime = longLink{p.runtime(), time.Now().Add(time.Hour)}
			consume(t, s, me, "mine", "", "q", 1)
			send(t, s, "q", "1")
			expect(t, p.taken(), "mine 1")
			s.Present(me, !c.away)
			time.Sleep(c.want - time.Millisecond)
			consume(t, s, other, "other", "", "q", 1)
			if got := p.taken(); len(got) > 0 {
				t.Errorf("%s: %q came early", name, got)
			}
			time.Sleep(time.Millisecond)
			expect(t, p.taken(), "other 1 again")
		})
	}
}

// laggingNode is a runtime whose node is overloaded until the given time.
type laggingNode struct {
	services.Runtime
	until time.Time
}

func (l laggingNode) GraceExtension(since time.Time) time.Duration {
	return min(time.Since(since), l.until.Sub(since))
}

func TestGraceBeginsWhenTheNodeHasCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const overload = 22 * time.Second
		s, p := withPost(t)
		s.Runtime = laggingNode{p.runtime(), time.Now().Add(overload)}
		consume(t, s, me, "mine", "", "q", 1)
		send(t, s, "q", "1")
		expect(t, p.taken(), "mine 1")
		s.Present(me, false)
		consume(t, s, other, "other", "", "q", 1)
		time.Sleep(overload + absenceGrace - time.Millisecond)
		expect(t, p.taken())
		time.Sleep(time.Millisecond)
		expect(t, p.taken(), "other 1 again")
	})
}

// Another life of a program knows nothing of what the former one had, and must not settle it, nor get it for something
// else.
func TestAnotherLife(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := withPost(t)
		consume(t, s, me, "1", "a", "old", 10)
		send(t, s, "old", "x")
		before := <-p
		consume(t, s, me, "1", "b", "new", 10)
		send(t, s, "new", "y")
		expect(t, p.taken(), "1 y")
		consume(t, s, me, "2", "b", "old", 10)
		expect(t, p.taken(), "2 x again")
		before.done(errLost) // which says nothing of the new ones
		send(t, s, "new", "z")
		expect(t, p.taken(), "1 z")
	})
}

// The node forgot a consumer that is still at work: what it says of its delivery settles no other one.
func TestNumbersOfAForgottenConsumer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := withPost(t)
		consume(t, s, me, "1", "", "q", 1)
		send(t, s, "q", "a", "b")
		before := <-p
		before.done(errLost)
		synctest.Wait()
		consume(t, s, me, "1", "", "q", 1)
		expect(t, p.taken(), "1 a again")
		ask(t, s, from, message.DestinationRequest{Do: "accept", To: before.to, Delivery: before.number})
		expect(t, p.taken())
	})
}

// Who closes a consumer in its handler is through with that message, and others get the rest.
func TestCloseAtWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := withPost(t)
		consume(t, s, me, "1", "", "q", 10)
		send(t, s, "q", "a", "b", "c")
		synctest.Wait()
		first := <-p
		ask(t, s, from, message.DestinationRequest{Do: "close", To: first.to, Delivery: first.number})
		p.taken()
		consume(t, s, other, "2", "", "q", 10)
		expect(t, p.taken(), "2 b", "2 c") // nobody had them: they are not marked
		ask(t, s, from, message.DestinationRequest{Do: "accept", To: first.to, Delivery: first.number})
		ask(t, s, other+"/destinations", message.DestinationRequest{Do: "close", To: other + "/destinations/2"})
		s.Present(me, false)
		time.Sleep(2 * absenceGrace)
		consume(t, s, other, "3", "", "q", 10)
		expect(t, p.taken(), "3 b", "3 c")
	})
}

// A client has no more of large messages at once than its session holds: the rest would be refused, and come a second
// time.
func TestLargeMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := withPost(t)
		consume(t, s, me, "1", "", "q", 10)
		large := strings.Repeat("x", maxUnsettledBytes/2)
		send(t, s, "q", large, large, large, strings.Repeat("x", 2*maxUnsettledBytes), "small")
		synctest.Wait()
		for _, more := range []int{2, 2, 1, 1, 1} {
			if len(p) != more {
				t.Fatalf("%d are on their way, and not %d", len(p), more)
			}
			x := <-p
			ask(t, s, from, message.DestinationRequest{Do: "accept", To: x.to, Delivery: x.number})
			synctest.Wait()
		}
	})
}

// The priority may stand in the name, as for other protocols.
func TestPriorityInTheName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := withPost(t)
		consume(t, s, me, "usual", "", "q", 10)
		consume(t, s, other, "first", "", "q?consumer-priority=5", 10)
		send(t, s, "q", "a", "b")
		expect(t, p.taken(), "first a", "first b")
	})
}

// A message that kills whoever takes it is a dead letter in the end, and those that waited behind it at the same
// consumer are not.
func TestDeadlyMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := withPost(t)
		send(t, s, "q", "deadly", "good")
		consume(t, s, me, "1", "first", "q", 64)
		expect(t, p.taken(), "1 deadly", "1 good")
		for life := range 10 { // the first crash had two suspects, and has counted against neither
			consume(t, s, me, "1", strconv.Itoa(life), "q", 64)
			synctest.Wait()
			if life == 3 { // the deadly one rests, so the other comes first
				good := <-p
				expect(t, []string{good.body}, "good")
				ask(t, s, from, message.DestinationRequest{Do: "accept", To: good.to, Delivery: good.number})
			}
			for len(p) == 0 {
				time.Sleep(100 * time.Millisecond)
				synctest.Wait()
			}
			expect(t, p.taken(), "1 deadly again")
		}
		consume(t, s, me, "1", "last", "q", 64)
		expect(t, p.taken())
		consume(t, s, other, "2", "", "dead-letters", 64)
		expect(t, p.taken(), "2 deadly")
	})
}

// Only its owner takes from a temporary queue, and has it again after the node forgot it.
func TestTemporaryQueueIsItsOwners(t *testing.T) {
	b := &broker.Memory{}
	s := newService(t, b)
	answers := make(chan message.DestinationAnswer, 1)
	s.Handle(from, []byte(`{"do":"temporary","at":"anycast"}`),
		replyFunc(func(_ uint64, a message.DestinationAnswer) { answers <- a }))
	at := (<-answers).At
	take := func(s *Service, runtime string) uint64 {
		return ask(t, s, runtime+"/destinations", message.DestinationRequest{Do: "consume", At: at, To: runtime + "/destinations/1"})
	}
	for _, s := range []*Service{s, newService(t, &broker.Memory{})} {
		if code := take(s, other); code != 403 {
			t.Errorf("a stranger takes answers: %d", code)
		}
		if code := take(s, me); code != 200 {
			t.Errorf("%d", code)
		}
		if code := ask(t, s, other+"/destinations", message.DestinationRequest{Do: "send", At: at}); code != 200 {
			t.Errorf("an answer: %d", code)
		}
	}
}

func TestOnlyItsOwnerDeletesATemporaryQueue(t *testing.T) {
	s := newService(t, &broker.Memory{})
	answers := make(chan message.DestinationAnswer, 1)
	s.Handle(from, []byte(`{"do":"temporary","at":"anycast"}`),
		replyFunc(func(_ uint64, a message.DestinationAnswer) { answers <- a }))
	at := (<-answers).At
	ask(t, s, other+"/destinations", message.DestinationRequest{Do: "temporary", At: "anycast"})
	for _, runtime := range []string{other, me} {
		ask(t, s, runtime+"/destinations", message.DestinationRequest{Do: "close", At: at})
		queue, _ := address.Queue(at)
		if exists := s.Broker.Has(queue); exists != (runtime == other) {
			t.Errorf("after a close by %s, the queue exists: %v", runtime, exists)
		}
	}
}

// Who waits for another node is not kept from saying what became of the messages that he has, or from sending here.
func TestAnotherNodeHoldsUpNothingHere(t *testing.T) {
	b := stuck{&broker.Memory{}, make(chan struct{})}
	r, err := destinations.New("a.example", destinations.Config{Peers: map[string]destinations.Peer{"b.example": {}}}, b)
	if err != nil {
		t.Fatal(err)
	}
	s := &Service{Broker: b, Resolver: r, Runtime: sink{}, Auth: auth.New(nil, auth.Options{})}
	away := make(chan uint64, 1)
	s.Handle(from, []byte(`{"do":"send","at":"queue://b.example/away"}`),
		replyFunc(func(code uint64, _ message.DestinationAnswer) { away <- code }))
	if code := ask(t, s, from, message.DestinationRequest{Do: "send", At: "queue:///here"}); code != 200 {
		t.Errorf("%d", code)
	}
	close(b.until)
	<-away
}

// noticeCounter is a runtime in a node, all of whose clients are connected.
type noticeCounter struct {
	services.Runtime
	notices atomic.Int64
}

func (n *noticeCounter) Recheck(address.Address) { n.notices.Add(1) }

// The refused request may be the check of a lease, which its client does not repeat.
func TestARefusedRenewalIsFollowedByANotice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, &broker.Memory{})
		node := &noticeCounter{Runtime: sink{}}
		s.Runtime = node
		renewal := message.DestinationRequest{Do: "consume", At: "queue:///q", To: from + "/1", Passive: true}
		before := ask(t, s, from, renewal)
		user := destinations.User{Name: "a", Keys: []string{me[strings.LastIndexByte(me, '/')+1:]}}
		configure(t, s, destinations.Config{Users: []destinations.User{user}})
		after := ask(t, s, from, renewal)
		s.Review() // finds no consumer
		time.Sleep(recheckPause)
		if before != 200 || after != 403 || node.notices.Load() != 1 {
			t.Errorf("got %d, then %d and %d notices", before, after, node.notices.Load())
		}
	})
}

// A right that was taken back ends what was begun by it.
func TestReview(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := withPost(t)
		consume(t, s, me, "1", "", "q", 10)
		consume(t, s, other, "2", "", "q", 10)
		user := func(name, id string, may bool) destinations.User {
			return destinations.User{Name: name, Keys: []string{id[strings.LastIndexByte(id, '/')+1:]}, Rights: []destinations.Right{{Pattern: "#", Send: true, Consume: may}}}
		}
		configure(t, s, destinations.Config{Users: []destinations.User{user("a", me, false), user("b", other, true)}})
		s.Review()
		synctest.Wait()
		send(t, s, "q", "a", "b")
		expect(t, p.taken(), "2 a", "2 b")
	})
}

func configure(t *testing.T, s *Service, c destinations.Config) {
	t.Helper()
	rules, err := auth.NewRules("a.example", c)
	if err = errors.Join(err, s.Resolver.Configure("a.example", c)); err != nil {
		t.Fatal(err)
	}
	s.Auth.Apply(rules)
}
