package auth

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
)

func TestGrants(t *testing.T) {
	a := configured(`
  grants:
    - rights: [{pattern: "rooms.{org}.#", send: true}, {pattern: "in.{user}", consume: true}]
    - when: {realm_access.roles: [admin, owner], email_verified: true}
      rights: [{pattern: "all.#", manage: true}]
    - when: {scope: "read:logs"}
      rights: [{pattern: "logs.{https://example.com/app.teams}.{org}-{org}", consume: true}]
users:
  - {name: shop, rights: [{pattern: own, send: true}]}
`)
	for members, want := range map[string]string{
		`"Org":"x"`:                    "in.a",
		`"org":""`:                     "in.a",
		`"org":null,"user":"b"`:        "in.a",
		`"org":"x"`:                    "rooms.x.# in.a",
		`"org":["y",7,["z"],"y"]`:      "rooms.7.# rooms.y.# in.a",
		`"org":{"x":{"id":"y"}}`:       "rooms.x.# in.a",
		`"org":"#"`:                    `rooms.\#.# in.a`,
		`"org":"x.com"`:                `rooms.x\.com.# in.a`,
		`"org":"x::y"`:                 "rooms.x::y.# in.a",
		`"sub":"shop"`:                 "own in.shop",
		`"sub":"shop","rights":[]`:     "in.shop",
		`"rights":[{"pattern":"own"}]`: "own in.a",

		`"realm_access":{"roles":["owner"]},"email_verified":true`:  "in.a all.#",
		`"realm_access":{"roles":["owner"]},"email_verified":false`: "in.a",
		`"realm_access":{"roles":["Owner"]},"email_verified":true`:  "in.a",

		`"scope":"openid read:logs","org":["x","y"],"https://example.com/app":{"teams":"t"}`: "" +
			"rooms.x.# rooms.y.# in.a logs.t.x-x logs.t.y-y",
	} {
		if got := strings.Join(patternsOf(must(open(a, tokenWith(`"sub":"a",`+members)))), " "); got != want {
			t.Errorf("%s: got %s, want %s", members, got, want)
		}
	}
}

func randomText(random *rand.Rand, pieces []string) (text string) {
	for range 1 + random.IntN(3) {
		text += pieces[random.IntN(len(pieces))]
	}
	return text
}

// Whatever a claim holds, a right reaches exactly the name that has this value in the placeholder's place.
func TestAValueIsLiteralInAPattern(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	pieces := []string{"a", "b", ".", "/", "*", "#", "+", ">", `\`, "$", ":", " ", "{org}", "\x00", "é"}
	for _, s := range []address.Syntax{address.DefaultSyntax, {Separator: '/', One: '+', Any: '#'}} {
		separator := string(s.Separator)
		// name spells words as docs/names.md says.
		name := func(words ...string) string {
			for i, word := range words {
				words[i] = strings.ReplaceAll(strings.ReplaceAll(word, `\`, `\\`), separator, `\`+separator)
				if word == string(s.One) || word == string(s.Any) {
					words[i] = `\` + word
				}
			}
			return strings.Join(words, separator)
		}
		for _, words := range [][]string{{"rooms", "{org}", "x"}, {"{org}", "x"}, {"rooms", "t-{org}"}, {"{org}{org}"}} {
			a := configured(fmt.Sprintf("  grants: [{rights: [{pattern: '%s', send: true}]}]\n"+
				"names: {separator: '%c', singleWord: '%c'}\n", strings.Join(words, separator), s.Separator, s.One))
			reach := func(value string) string {
				filled := slices.Clone(words)
				for i := range filled {
					filled[i] = strings.ReplaceAll(filled[i], "{org}", value)
				}
				return name(filled...)
			}
			for range 500 {
				value := randomText(random, pieces)
				l := must(open(a, tokenWith(`"sub":"a","org":`+string(must(json.Marshal(value))))))
				matches := func(name string) bool {
					return slices.ContainsFunc(patternsOf(l), func(p string) bool { return s.Match(p, name) })
				}
				own := reach(value)
				if want := own[0] != '$'; matches(own) != want {
					t.Fatalf("%q in %v gives %q; matching %q should be %v", value, words, patternsOf(l), own, want)
				}
				raw := strings.ReplaceAll(strings.Join(words, separator), "{org}", value)
				others := []string{reach("a"), reach(randomText(random, pieces)), own + separator + "a"}
				if len(s.Split(raw)) > len(words) {
					others = append(others, raw)
				}
				for _, other := range others {
					if other != own && matches(other) {
						t.Fatalf("%q in %v gives %q, which matches %q", value, words, patternsOf(l), other)
					}
				}
				l.Close()
			}
		}
	}
}

func TestAValueIsLiteralInAName(t *testing.T) {
	a, random := configured("  grants: [{names: ['{org}', 'x-{org}-*']}]\n"), rand.New(rand.NewPCG(7, 8))
	pieces := []string{"a", "b", "*", ".", "#"}
	for range 500 {
		value, other := randomText(random, pieces), randomText(random, pieces)
		l := must(open(a, tokenWith(`"sub":"me","org":"`+value+`"`)))
		usable := !strings.ContainsAny(value, "*#")
		for name, want := range map[string]bool{
			"me": true, value: usable, "x-" + value + "-1": usable, value + "a": false,
			"x-" + other + "-2": usable && other == value,
		} {
			if err := l.MayRegister(name); (err == nil) != want {
				t.Fatalf("with the value %q, the name %q: %v", value, name, err)
			}
		}
	}
}

func TestGrantsAreBounded(t *testing.T) {
	list := make([]int, 65)
	for i := range list {
		list[i] = i
	}
	a := configured("  grants: [{rights: [{pattern: 'x.{a}.{b}', send: true}]}]\n")
	_, err := open(a, tokenWith(fmt.Sprintf(`"sub":"a","a":%s,"b":%[1]s`, must(json.Marshal(list)))))
	if !strings.Contains(fmt.Sprint(err), "a, b have more than 4096 combinations") {
		t.Error(err)
	}
}

func TestFaultyClaimSettings(t *testing.T) {
	for yaml, want := range map[string]string{
		"  claims: {user: off}":                          "cannot be switched off",
		"grants: [{when: {role: admin}}]":                "auth.grants[0]: a grant needs rights, names or limits",
		"grants: [{when: {role: []}, names: [a]}]":       `"role" needs a value`,
		"grants: [{when: , names: [a]}]":                 "the value is missing",
		"grants: [{when: {role: '{x}'}, names: [a]}]":    "is a placeholder",
		"grants: [{names: ['{org']}]":                    "write a placeholder as {claim}",
		"grants: [{names: ['{org}*x']}]":                 `auth.grants[0].names[0]: name "{org}*x"`,
		"grants: [{rights: [{pattern: 'a.{org}*'}]}]":    "(a.{org}*): a wildcard must be a whole word",
		`grants: [{rights: [{pattern: 'a\{org}'}]}]`:     "backslash",
		"grants: [{rights: [{pattern: a, type: fast}]}]": "anycast or multicast",
		"messaging: [{}]":                                "auth.messaging[0]: a rule needs from or to",
		"messaging: [{to: {org: '{}'}}]":                 "write a placeholder as {claim}",
		"messaging:":                                     "the value is missing",
	} {
		if _, err := rulesOf("  " + yaml + "\n"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", yaml, err, want)
		}
	}
}
