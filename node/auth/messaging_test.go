package auth

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hyroute/hyroute/node/destinations"
)

func TestMessagingRulesAgainstAModel(t *testing.T) {
	const rules = `
  anonymous: true
  messaging:
    - to: {org: "{org}"}
    - from: {role: customer}
      to: {role: support, region: "{region}"}
    - to: {user: "{friends}"}
    - to: {user: u0}
`
	type person struct {
		Sub     string   `json:"sub"`
		Org     []string `json:"org"`
		Role    string   `json:"role"`
		Region  string   `json:"region"`
		Friends []string `json:"friends"`
		Exp     int64    `json:"exp"`
	}
	reaches := func(a, b person) bool {
		return a.Sub != "" && a.Sub == b.Sub || b.Sub == "u0" || b.Sub != "" && slices.Contains(a.Friends, b.Sub) ||
			slices.ContainsFunc(a.Org, func(org string) bool { return org != "" && slices.Contains(b.Org, org) }) ||
			a.Role == "customer" && b.Role == "support" && a.Region != "" && a.Region == b.Region
	}
	here, there, random := configured(rules), configured(rules), rand.New(rand.NewPCG(9, 10))
	pick := func(values ...string) string { return values[random.IntN(len(values))] }
	user := func() string { return fmt.Sprint("u", random.IntN(20)) }
	org := func() string { return pick("", "", "", "a", "A", "b", "c", "*", "#", "{org}") }
	people := []person{{}, {}}
	logins := []*Login{must(open(here, "")), must(open(here, ""))}
	for i := range 60 {
		p := person{user(), []string{org(), org()}, pick("customer", "support"), pick("", "eu", "us"),
			[]string{user(), "*", ""}, inAnHour}
		token := signedText(`{"alg":"HS256"}`, string(must(json.Marshal(p))))
		l := must(open(here, token))
		if i%2 == 0 {
			remote := must(open(there, token))
			l = here.Import(remote.runtime, remote.Export())
		}
		people, logins = append(people, p), append(logins, l)
	}
	compare := func(want func(a, b person) bool) {
		t.Helper()
		for i, a := range people {
			for j, b := range people {
				if got := logins[i].MayMessage(logins[j]); got != (i == j || want(a, b) || want(b, a)) {
					t.Fatalf("%+v and %+v: got %v", a, b, got)
				}
			}
		}
	}
	compare(reaches)
	if logins[2].MayMessage(nil) {
		t.Error("an unknown runtime may be messaged")
	}
	here.Apply(must(rulesOf("  anonymous: true\n  messaging: []\n")))
	compare(func(a, b person) bool { return a.Sub != "" && a.Sub == b.Sub })
	here.Apply(must(rulesOf("  anonymous: true\n")))
	compare(func(_, _ person) bool { return true })
}

func TestOnlyThoseWhoMayMessageAWorkerWakeIt(t *testing.T) {
	rules, err := NewRules("localhost", destinations.Config{
		Users:   []destinations.User{{Name: "ann", Keys: []string{"a"}}, {Name: "bob", Keys: []string{"b"}}},
		Workers: destinations.Workers{{Names: []string{"game-*"}, User: "games"}},
		Auth: destinations.Auth{Messaging: []destinations.MessagingRule{
			{From: destinations.Condition{"user": {"ann"}}, To: destinations.Condition{"user": {"games"}}},
		}},
	})
	if err != nil {
		t.Fatal(err)
	}
	a := New(rules, Options{})
	for user, want := range map[string]bool{"ann": true, "bob": false} {
		if got := a.untracked(destinations.Native, rules.users[user]).MayWake("game-1"); got != want {
			t.Errorf("%s: got %t", user, got)
		}
	}
}
