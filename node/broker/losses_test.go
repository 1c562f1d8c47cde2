package broker

import (
	"strings"
	"testing"

	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
	"github.com/hyroute/hyroute/runtime/address"
)

func narrowed(patterns string) *Scope {
	return &Scope{Narrowed: true, Patterns: strings.Fields(patterns)}
}

func TestOnlyAPermissionThatReturnsIsALoss(t *testing.T) {
	// An exclamation mark stands where the subscriber is told.
	for _, story := range []string{
		"a.#, a.# b.#, #",
		"a.#, b.#, c.#, !a.x",
		"a b c, a, !a b, !a b c, a b c d",
		"#, , !a, !#",
	} {
		h := scopeHistory{filter: "#"}
		before := narrowed("")
		for step := range strings.SplitSeq(story, ", ") {
			patterns, want := strings.CutPrefix(step, "!")
			if told := h.change(before, narrowed(patterns), address.DefaultSyntax); told != want {
				t.Errorf("%s: at %q, told is %v", story, step, told)
			}
			before = narrowed(patterns)
		}
	}
}

func TestALossOutlastsRestartsUntilItIsConfirmed(t *testing.T) {
	log := &journaltest.Log{}
	var f fixture
	restart := func(scope *Scope, untold bool) *Losses {
		t.Helper()
		if f.Memory != nil {
			f.must(f.Memory.Sync())
			log = log.CrashAt(log.Len())
		}
		dropping := Settings{Messages: 1, WhenFull: DropWhenFull}
		f = restoreFixture(t, log, dropping)
		q, err := f.Subscription(ID{Protocol: toldProtocol, Name: "mine"}, dropping)
		f.must(err)
		f.must(q.Collect(Binding{Filter: "news", QoS: 1, Guard: scope}))
		q.FollowScope()
		losses := &q.(*queue).losses
		if losses.Untold() != untold {
			t.Fatalf("untold is %v", !untold)
		}
		return losses
	}
	restart(&Scope{}, false)
	for range 2 {
		m := textTo(topicAt("news"), "a")
		m.QoS = 1
		f.must(f.post(m))
	}
	losses := restart(&Scope{}, true)
	losses.Told(losses.Revision() + 1)
	losses = restart(&Scope{}, true)
	losses.Told(losses.Revision())
	restart(narrowed("other"), false)
	restart(&Scope{}, true)
}
