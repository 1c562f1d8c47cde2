package world

import (
	"bytes"
	"slices"
	"testing"
)

// TestBulkDataFollowsPolicyAndWish sends a file beside a slow channel, and asks for the route meanwhile.
func TestBulkDataFollowsPolicyAndWish(t *testing.T) {
	a, b := "hyperty://d.example/a", "hyperty://d.example/b"
	for name, c := range map[string]struct {
		rules      []Action
		never      bool
		rate, want int
	}{
		"granted":     {rate: 1e6, want: 1},
		"not granted": {},
		"wish":        {rate: 1e6, never: true},
		"policy wait": {rate: 1e6, rules: []Action{{At: 10, Do: Rules, Mode: 1, For: 50_000}}},
	} {
		p := &Plan{
			Seed: 1, Until: 60_000,
			Bodies: []BodyPlan{
				{Domain: "d.example", Direct: true, Endpoints: []string{a}, BulkRelay: c.rate, ChannelRate: 150},
				{Domain: "d.example", Direct: true, Endpoints: []string{b}},
			},
			Actions: append(c.rules,
				Action{At: 1000, Do: Post, From: a, To: b, Count: 1, Size: 100},
				Action{At: 3000, Do: Post, From: a, To: b, Count: 1, Size: 3_000_000, Lane: "files", Never: c.never},
				Action{At: 5500, Do: Explain, From: a, To: b},
			),
		}
		count := map[string]int{}
		r := Run(p, Linked(), func(step []byte) {
			for line := range bytes.Lines(step) {
				if words := bytes.Fields(line); bytes.Contains(line, []byte("path=relay reason=faster")) {
					count[string(words[0])]++
				}
			}
		})
		if r.Failure != nil || count["path-changed"] != c.want || count["explained"] != c.want {
			t.Errorf("%s: the reason was given by %v; %v", name, count, r.Failure)
		}
	}
}

func TestSomeSeedsMoveBulkData(t *testing.T) {
	for seed := range uint64(500) {
		p, moved := Generate(seed), false
		if slices.ContainsFunc(p.Bodies, func(b BodyPlan) bool { return b.BulkRelay > 0 }) {
			Run(p, Linked(), func(step []byte) { moved = moved || bytes.Contains(step, []byte("reason=faster")) })
		}
		if moved {
			return
		}
	}
	t.Error("no session of these worlds ever moved")
}
