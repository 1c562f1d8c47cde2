package rooms

// Whatever a node does with the genuine feed events and log items of a room with a secret, the application gets nothing
// twice, nothing out of one sender's order, and no hole without a gap. From an honest node it gets all, and no gap.

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/message"
)

const steps = 60

// unorderedKey has a sequence of its own.
const unorderedKey = "unordered"

// A sequence is what one sender has sent, numbered from 1, and how far the receiver is.
type sequence struct {
	owed []bool // for each value, whether the receiver must get it or a gap
	last int
	gap  bool
}

func (s *sequence) add(owed bool) int {
	s.owed = append(s.owed, owed)
	return len(s.owed)
}

func (s *sequence) receive(t *testing.T, value int) {
	if value <= s.last {
		t.Errorf("got %d after %d", value, s.last)
	} else if !s.gap && slices.Contains(s.owed[s.last:value-1], true) {
		t.Errorf("no gap between %d and %d", s.last, value)
	}
	s.last, s.gap = value, false
}

func (s *sequence) assertComplete(t *testing.T) {
	if slices.Contains(s.owed[s.last:], true) {
		t.Errorf("nothing came after %d", s.last)
	}
}

// A run is one seed of a test.
type run struct {
	*faultyNode
	random *rand.Rand
	honest bool
}

func eachSeed(t *testing.T, test func(run)) {
	first := uint64(tier.FirstSeed())
	end := first + uint64(tier.Seeds(100))
	for seed := first; seed < end && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(run{newFaultyNode(t), rand.New(rand.NewPCG(seed, 0)), seed%4 == 0}) })
		})
	}
}

func (r run) must(err error) {
	if r.t.Helper(); err != nil {
		r.t.Fatal(err)
	}
}

func pick[T any](r run, values ...T) T { return values[r.random.IntN(len(values))] }

// disturb passes most values on, and drops, delays, repeats or relabels the others.
func disturb[T any](r run, values, earlier []T, relabel func(T) []T) (out []T) {
	for _, value := range values {
		switch fault := r.random.IntN(14); {
		case fault == 0:
			out = slices.Insert(out, 0, value)
		case fault == 1:
			out = append(out, value, pick(r, earlier...))
		case fault == 2:
			out = append(out, pick(r, earlier...))
		case fault == 3:
			out = append(out, relabel(value)...)
		case fault > 5:
			out = append(out, value)
		}
	}
	return out
}

// feedFaults disturbs the feed of the member with the number own.
type feedFaults struct {
	run
	own     uint64
	earlier []roomwire.Record
}

func (f *feedFaults) apply(records []roomwire.Record) []roomwire.Record {
	f.earlier = append(f.earlier, records...)
	return disturb(f.run, records, f.earlier, f.relabel)
}

func (f *feedFaults) relabel(record roomwire.Record) []roomwire.Record {
	listing := pick(f.run, slices.DeleteFunc(slices.Clone(f.earlier), func(r roomwire.Record) bool {
		return r.Event == nil || r.Event.Type != roomwire.Present
	})...).Event
	switch fault := f.random.IntN(6); {
	case fault == 0:
		welcome := roomwire.Event{Type: roomwire.Welcome, Number: pick(f.run, f.own, f.own, f.own+15, 1)}
		return []roomwire.Record{{Event: &welcome}, record}
	case fault == 1 && record.Event != nil:
		record.Event = new(*record.Event)
		record.Event.Number = listing.Number
	case fault == 1:
		record.Sender = listing.Number
	case fault > 2 || record.Event != nil:
		return append([]roomwire.Record{record}, f.replay(listing)...)
	default:
		*pick(f.run, &record.Batch.Seq, &record.Batch.View, &record.Batch.To) = pick(f.run, 0, f.own, 999)
	}
	return []roomwire.Record{record}
}

// replay lists a member anew, with all its batches.
func (f *feedFaults) replay(listing *roomwire.Event) []roomwire.Record {
	changed := *listing
	changed.Number, changed.Guest = pick(f.run, listing.Number, listing.Number+1, 1), pick(f.run, true, false)
	leave := func(number uint64) []roomwire.Record {
		reason := pick(f.run, roomwire.ReasonLeft, roomwire.ReasonLost)
		return []roomwire.Record{{Event: &roomwire.Event{Type: roomwire.Left, Number: number, Reason: reason}}}
	}
	again := []roomwire.Record{{Event: &changed}}
	for _, r := range f.earlier {
		if r.Sender == listing.Number {
			again = append(again, roomwire.Record{Sender: changed.Number, Batch: r.Batch})
		}
	}
	again = append(again, leave(changed.Number)...)
	return slices.Concat(leave(listing.Number), again, again, []roomwire.Record{{Event: listing}})
}

// A conversation is what several members send to one.
type conversation struct {
	run
	senders   []*Membership
	receiver  *Membership
	listing   roomwire.Event // the receiver's
	sequences map[string]*sequence
	states    map[string]int
}

func (c *conversation) addSender() {
	c.options.Timeout = pick(c.run, 0, time.Minute)
	m := c.join()
	c.sequences[m.Status().Self.ID+unorderedKey] = &sequence{}
	c.senders, c.sequences[m.Status().Self.ID] = append(c.senders, m), &sequence{}
}

func (c *conversation) publish(sender *Membership, to uint64, key string, owed bool) {
	value := strconv.Itoa(c.sequences[sender.Status().Self.ID].add(owed))
	c.must(sender.Publish(c.t.Context(), Head{To: to, Key: key}, message.JSON, []byte(value)))
}

func (c *conversation) act(sender *Membership, step int) {
	to, _ := sender.Find(c.listing.ID)
	other, _ := sender.Find(pick(c.run, c.senders...).Status().Self.ID)
	tell := func(e roomwire.Event) { c.locked(func() { c.find(sender.Status().Self.ID).tell(e) }) }
	switch action := c.random.IntN(26); {
	case action >= 20:
		value := strconv.Itoa(c.sequences[sender.Status().Self.ID+unorderedKey].add(false))
		c.must(sender.Publish(c.t.Context(), Head{Key: unorderedKey, Unordered: true}, message.JSON, []byte(value)))
	case action < 7:
		c.publish(sender, 0, "", to != 0)
	case action < 11 && to != 0:
		c.publish(sender, to, "", true)
	case action == 11 && other != 0:
		c.must(sender.Publish(c.t.Context(), Head{To: other}, message.JSON, []byte("-1")))
	case action == 12 || action == 13:
		c.publish(sender, pick(c.run, 0, to), "key", false)
	case action == 14:
		c.must(sender.SetState(c.t.Context(), json.RawMessage(strconv.Itoa(step))))
	case action == 15:
		c.addSender()
	case action == 16 && len(c.senders) > 2:
		c.senders = slices.DeleteFunc(c.senders, func(m *Membership) bool { return m == sender })
		c.must(sender.Leave(c.t.Context()))
	case action == 17 && !c.honest:
		tell(roomwire.Event{Type: roomwire.Left, Number: c.listing.Number, Reason: roomwire.ReasonLost})
	case !c.honest:
		listing := c.listing
		listing.Number = pick(c.run, listing.Number, listing.Number, 1)
		tell(listing)
	}
	synctest.Wait()
}

func (c *conversation) check(e Event) {
	switch id := e.Member.ID; e.Kind {
	case Message:
		value, _ := strconv.Atoi(string(e.Body))
		if e.Slot.Key == unorderedKey {
			id += unorderedKey
		}
		c.sequences[id].receive(c.t, value)
	case Gap:
		if c.honest {
			c.t.Error("a gap")
		}
		for sender, s := range c.sequences {
			s.gap = s.gap || id == "" || id == sender
		}
	case Joined, Changed:
		state, _ := strconv.Atoi(string(e.Member.State))
		if state < c.states[id] || state == c.states[id] && e.Kind == Changed {
			c.t.Errorf("the state %d again", state)
		}
		c.states[id] = state
	}
}

func TestFaultyNodeWithMessagesAndStates(t *testing.T) {
	tier.Integration(t)
	eachSeed(t, func(r run) {
		c := &conversation{run: r, sequences: map[string]*sequence{}, states: map[string]int{}}
		c.addSender()
		c.addSender()
		for range r.random.IntN(4) {
			c.publish(c.senders[0], 0, "", false)
		}
		c.receiver = r.join()
		r.locked(func() {
			m := r.members[2]
			earlier := []roomwire.Record{{Event: new(r.members[0].listing)}, {Event: new(r.members[1].listing)}}
			m.early = (&feedFaults{r, m.listing.Number, slices.Clone(earlier)}).apply
			if c.listing = m.listing; !r.honest {
				m.faults = (&feedFaults{r, m.listing.Number, earlier}).apply
			}
		})
		for step := 1; step <= steps; step++ {
			if c.act(pick(r, c.senders...), step); r.random.IntN(3) == 0 || step == steps {
				r.settle()
			}
			c.receiver.monitor.Update(func() {
				for e, ok := c.receiver.state.Events.Pop(); ok; e, ok = c.receiver.state.Events.Pop() {
					c.check(e)
				}
			})
		}
		for _, s := range c.sequences {
			if r.honest {
				s.assertComplete(r.t)
			}
		}
	})
}

func TestForgottenMemberCannotBeReplayed(t *testing.T) {
	secret := roomwire.NewSecret("secret", "r")
	s := newState(Member{ID: "me"}, 0, secret)
	visit := func(id string, number, view uint64) {
		sealer := secret.Sealer(id)
		s.Roster.update(&roomwire.Event{ID: id, Number: number, State: sealer.State("", nil)})
		b := roomwire.Batch{Seq: 1, View: view, Body: roomwire.AppendMessage(nil, message.Text, nil)}
		b.Body = sealer.Batch(&b, roomwire.Place{})
		s.Roster.receive(s.Roster.peers.get(number), b, "relay")
		s.Roster.remove(s.Roster.peers.get(number), roomwire.ReasonLeft)
	}
	s.Roster.welcome(&roomwire.Event{Number: 1})
	visit("first", 2, 2)
	for i := range uint64(maxDeparted) {
		visit(fmt.Sprint(i), 3+i, 0)
	}
	visit("first", 5000, 2)
	visit("newcomer", 5001, 5001)
	var got []Kind
	for e, ok := s.Events.Pop(); ok; e, ok = s.Events.Pop() {
		got = append(got, e.Kind)
	}
	if want := []Kind{Message, Left, Gap, Left, Message, Left}; !slices.Equal(got, want) {
		t.Errorf("got the events %v, want %v", got, want)
	}
}
