package world

import (
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/machine"
	"github.com/hyroute/hyroute/internal/testbed/history"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/frame"
)

// replayed is a machine that comes back from a crash with a fault: it does not hear all that was stored, until the new life begins.
type replayed struct {
	machine.Machine
	hears func(engine.Event) bool
	lives bool
}

func (r *replayed) Step(now engine.Instant, events ...engine.Event) ([]engine.Effect, error) {
	for _, e := range events {
		_, begins := e.(*engine.Restored)
		r.lives = r.lives || begins
	}
	if !r.lives {
		events = slices.DeleteFunc(slices.Clone(events), func(e engine.Event) bool { return !r.hears(e) })
	}
	return r.Machine.Step(now, events...)
}

func forgetful(hears func(engine.Event) bool) Kit {
	kit := Linked()
	restore := kit.Restore
	kit.Restore = func(snapshot []byte) (machine.Machine, error) {
		m, err := restore(snapshot)
		return &replayed{Machine: m, hears: hears}, err
	}
	return kit
}

// reborn gives machines a fault in the frames that they send.
func reborn(change func(*frame.Header) bool) Kit {
	kit := plant(reframe(change))
	fault := reframe(change)
	kit.Restore = func(snapshot []byte) (machine.Machine, error) {
		m, err := machine.RestoreLinked(snapshot)
		return &faulty{m, fault()}, err
	}
	return kit
}

// plantedRestores are faults of storing and restoring, in the words of session.md 3.4 and 3.5.
var plantedRestores = map[string]Kit{
	"effects leave before their step is stored": forgetful(func(engine.Event) bool { return false }),
	"a message is posted before it is stored": forgetful(func(e engine.Event) bool {
		_, posted := e.(*engine.MessagePosted)
		return !posted
	}),
	"a delivery is told before it is stored": forgetful(func(e engine.Event) bool {
		_, taken := e.(*engine.DeliveryTaken)
		return !taken
	}),
	"what a frame brought is told before it is stored": forgetful(func(e engine.Event) bool {
		_, frame := e.(*engine.FrameReceived)
		return !frame
	}),
	"the former lives are not named": reborn(func(h *frame.Header) bool {
		h.Hello.Continues = nil
		return true
	}),
	"the fork is forgotten": reborn(func(h *frame.Header) bool {
		for i := range h.Hello.Continues {
			h.Hello.Continues[i].Fork = 1
		}
		return true
	}),
}

// crashing is the plan of a seed without traps, which would find any restored machine that differs, and with more deaths.
func crashing(seed uint64) *Plan {
	p := Generate(seed)
	c := newChance(seed, "crashing")
	p.Actions = slices.DeleteFunc(p.Actions, func(a Action) bool { return a.Do == Trap })
	for i := range p.Actions {
		if a := &p.Actions[i]; a.Do == Kill || a.Do == Crash {
			*a = Action{At: a.At, Do: Crash, Who: a.Who, For: a.For, Mode: pick(c, byCommit, byLastAct), Size: c.below(4)}
		}
	}
	return p
}

// playSoon plays a plan and is soon done with its end: what can not stop would go on for a day.
func playSoon(p *Plan, kit Kit) *Failure {
	w := newWorld(p, kit)
	w.rest = 60_000
	w.run()
	return w.failure
}

func TestPlantedRestoreFaultsAreCaught(t *testing.T) {
	for name, kit := range plantedRestores {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for seed := range uint64(plantedSeeds) {
				if f := playSoon(crashing(seed), kit); f != nil && playSoon(crashing(seed), Linked()) == nil {
					t.Logf("seed %d: %s", seed, f)
					return
				}
			}
			t.Errorf("not caught in %d worlds", plantedSeeds)
		})
	}
}

// TestReloadBothWays has one side come back from what it stored while both send: nothing is lost, repeated or out of order, nobody is
// told of anything, and the streams go on within three seconds.
func TestReloadBothWays(t *testing.T) {
	a, b := "hyperty://d.example/a", "hyperty://d.example/b"
	for name, crash := range map[string]Action{
		"last act":                            {Mode: byLastAct},
		"last act, with a clock an hour back": {Mode: byLastAct, Every: 3_600_000},
		"commit":                              {Mode: byCommit},
		"commit, in the middle of a step":     {Mode: byCommit, Size: 2},
		"commit, sockets half open":           {Mode: byCommit, Count: 1},
	} {
		t.Run(name, func(t *testing.T) {
			p := &Plan{
				Seed: 5, Until: 25_000,
				Bodies: []BodyPlan{
					{Domain: "d.example", Direct: true, Endpoints: []string{a}},
					{Domain: "d.example", Direct: true, Endpoints: []string{b}},
				},
				Actions: []Action{
					{At: 1000, Do: Post, Who: 0, From: a, To: b, Count: 1500, Every: 10, Size: 100},
					{At: 1000, Do: Post, Who: 1, From: b, To: a, Count: 1500, Every: 10, Size: 100},
				},
			}
			crash.At, crash.Do, crash.Who, crash.For = 8003, Crash, 0, 2000
			p.Actions = append(p.Actions, crash)
			r := Run(p, Linked(), nil)
			if r.Failure != nil {
				t.Fatal(r.Failure)
			}
			gap, last := uint64(0), uint64(0)
			for _, x := range r.Records {
				if x.To != b || x.Path == "" || x.At > 17_000 {
					continue
				}
				if last != 0 {
					gap = max(gap, x.At-last)
				}
				last = x.At
			}
			if gap < 1500 || gap > 2000+3000 {
				t.Errorf("after a crash of 2000 ms the longest gap is %d ms", gap)
			}
			t.Logf("longest gap %d ms, %d delivered, %d rejected", gap, r.Summary.Delivered, r.Summary.Rejected)
		})
	}
}

// TestDuplicatedTab has a second life begin from the state of one that lives on. The node lets go of the elder; the younger one is heard, and
// nothing is handed over twice.
func TestDuplicatedTab(t *testing.T) {
	a, b := "hyperty://d.example/a", "hyperty://d.example/b"
	p := &Plan{
		Seed: 5, Until: 25_000,
		Bodies: []BodyPlan{{Domain: "d.example", Endpoints: []string{a}}, {Domain: "d.example", Endpoints: []string{b}}},
		Actions: []Action{
			{At: 1000, Do: Post, Who: 0, From: a, To: b, Count: 500, Every: 20, Size: 100},
			{At: 5003, Do: Crash, Who: 0, Mode: byTwin, For: 15_000},
			{At: 6000, Do: Post, Who: 0, From: a, To: b, Count: 100, Every: 20, Size: 100},
		},
	}
	r := Run(p, Linked(), nil)
	if r.Failure != nil {
		t.Fatal(r.Failure)
	}
	elder, younger := 0, 0
	times := map[string]int{}
	for _, x := range r.Records {
		if x.Kind != history.Delivered || x.End != p.RuntimeURL(1) {
			continue
		}
		if times[x.Message]++; times[x.Message] > 1 {
			t.Errorf("%s was handed over twice", x.Message)
		}
		if strings.HasPrefix(x.Message, "0.1.") {
			younger++
		} else {
			elder++
		}
	}
	if elder < 195 || elder > 215 || younger != 102 { // 201 were posted before the younger came; two of its own are posted when all is calm
		t.Errorf("%d messages of the elder arrived, and %d of the younger's 102", elder, younger)
	}
}
