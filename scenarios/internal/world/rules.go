package world

import (
	"strings"
	"time"

	"github.com/hyroute/hyroute/runtime/engine"
)

// rules are those of Rules, by its mode. TO and MINUTE stand for an address and for a time of day.
var rules = []string{
	"",
	`{"path":{"rules":[{"decision":"wait"}]}}`,
	`{"path":{"rules":[{"decision":"never"}]}}`,
	`{"path":{"rules":[{"decision":"never","condition":{"attribute":"time","operator":"equals","params":"MINUTE"}}]}}`,
	`{"message":{"rules":[{"decision":false,"scope":"hyperty","target":"TO"}]}}`,
	`{"peer":{"rules":[{"decision":false}]}}`,
	`{"message":{"rules":[{"decision":false,"condition":{}}]}}`,
	`{"message":{"rules":[{"decision":"ask"}]},"path":{"rules":[{"decision":"ask"}]}}`,
	`{"path":{"rules":[{"decision":"only","scope":"hyperty","target":"TO"}]}}`,
}

// unreadable is the mode of the rules that are refused.
const unreadable = 6

// decide answers a question that the rules leave to the application: at once, later, wrongly or never.
func (b *body) decide(e *engine.AskApplication) {
	words := map[string][]string{"message": {"yes", "yes", "yes", "no", "perhaps"}, "path": {"upgrade", "wait", "only", "never", "no", "yes", "perhaps"}}[e.Question]
	if words == nil || e.From.IsZero() || e.To.IsZero() || e.Peer.IsZero() != (e.Question == "message") {
		b.w.fail("known-words", "%s asks the application about %q from %s to %s (%s)", b.name, e.Question, e.From, e.To, e.Peer)
		return
	}
	if b.chance.percent(10) {
		return
	}
	life := b.life
	b.w.after(uint64(pick(b.chance, 0, 0, 10, 1000, 20_000)), func() {
		if b.life == life {
			b.tell(&engine.ApplicationAnswered{Job: e.Job, Decision: pick(b.chance, words...)})
		}
	})
}

func doRules(w *World, a Action) {
	b := w.bodies[a.Who]
	if !b.alive || b.closing || a.Mode >= len(rules) {
		return
	}
	next := time.UnixMilli(int64(wallAtStart + w.now + 60_000)).UTC()
	text := strings.ReplaceAll(strings.ReplaceAll(rules[a.Mode], "TO", a.To), "MINUTE", next.Format("15:04"))
	b.giveRules(text)
	if a.Mode == unreadable {
		return
	}
	b.rules = text
	w.during(a, func() {
		if b.rules == text {
			b.giveRules("")
			b.rules = ""
		}
	})
}

// giveRules gives the machine rules, if it ever had any.
func (b *body) giveRules(text string) {
	if text == "" && b.rules == "" {
		return
	}
	b.numbers.rules++
	job := b.numbers.rules
	b.judged[job] = text != rules[unreadable]
	b.tell(&engine.PolicyGiven{Job: job, Rules: text})
}
