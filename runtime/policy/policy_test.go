package policy

import (
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
)

func read(t *testing.T, text string) *Set {
	t.Helper()
	s, err := Read([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

var (
	ann = address.MustParse("hyperty://a.example/ann")
	bob = address.MustParse("hyperty://b.example/bob")
	eve = address.MustParse("comm://evil.example/eve")
)

func TestConditions(t *testing.T) {
	noon := uint64(time.Date(2026, 12, 24, 12, 30, 0, 0, time.UTC).UnixMilli()) // a Thursday
	facts := &Facts{From: ann, To: bob, Peer: address.MustParse("runtime://b.example/r1"), Local: noon}
	for condition, want := range map[string]bool{
		`{"attribute":"source","operator":"equals","params":"HYPERTY://A.example/ann/"}`:     true,
		`{"attribute":"source","operator":"equals","params":["hyperty://a.example/an"]}`:     false,
		`{"attribute":"source","operator":"equals","params":"*"}`:                            true,
		`{"attribute":"source","operator":"like","params":"hyperty://*.example/a*"}`:         true,
		`{"attribute":"source","operator":"like","params":"*bob*"}`:                          false,
		`{"attribute":"domain","operator":"equals","params":"A.Example"}`:                    true,
		`{"attribute":"domain","operator":"in","params":["b.example","a.example"]}`:          true,
		`{"attribute":"domain","operator":"in","params":"ours"}`:                             true,
		`{"attribute":"dstDomain","operator":"in","params":"ours"}`:                          false,
		`{"attribute":"dst","operator":"equals","params":"hyperty://b.example/bob"}`:         true,
		`{"attribute":"scheme","operator":"equals","params":"hyperty"}`:                      true,
		`{"attribute":"dstScheme","operator":"in","params":["comm"]}`:                        false,
		`{"attribute":"peer","operator":"equals","params":"hyperty-runtime://b.example/r1"}`: true,
		`{"attribute":"time","operator":"equals","params":1230}`:                             true,
		`{"attribute":"time","operator":"between","params":["08:00",1800]}`:                  true,
		`{"attribute":"time","operator":"between","params":[2200,600]}`:                      false,
		`{"attribute":"time","operator":"greaterThan","params":1230}`:                        false,
		`{"attribute":"time","operator":"lessThan","params":[1231]}`:                         true,
		`{"attribute":"weekday","operator":"equals","params":"thursday"}`:                    true,
		`{"attribute":"weekday","operator":"in","params":[0,"saturday"]}`:                    false,
		`{"attribute":"date","operator":"between","params":["24/12/2026","26/12/2026"]}`:     true,
		`{"attribute":"date","operator":"lessThan","params":"24/12/2026"}`:                   false,
		`["not",{"attribute":"domain","operator":"equals","params":"a.example"}]`:            false,
		`["and",{"attribute":"date","operator":"equals","params":"24/12/2026"},["or",{"attribute":"scheme","operator":"equals","params":"comm"},{"attribute":"scheme","operator":"equals","params":"hyperty"}]]`: true,
	} {
		s := read(t, `{"groups":{"ours":["a.example"]},"path":{"rules":[{"condition":`+condition+`,"decision":"wait"}]}}`)
		if got := s.Decide(Path, facts) == Wait; got != want {
			t.Errorf("%s: %v", condition, got)
		}
	}
}

// TestTimes goes over midnights, leap days and ends of centuries beside package time.
func TestTimes(t *testing.T) {
	for at0 := time.Date(1970, 1, 1, 0, 0, 0, 0, time.UTC); at0.Year() < 2110; at0 = at0.Add(11*time.Hour + 59*time.Minute) {
		local := uint64(at0.UnixMilli())
		if got, want := timeValue(date, local), at0.Year()*10_000+int(at0.Month())*100+at0.Day(); got != want {
			t.Fatalf("%v: date %d", at0, got)
		}
		if got, want := timeValue(weekday, local), int(at0.Weekday()); got != want {
			t.Fatalf("%v: weekday %d", at0, got)
		}
		if got, want := timeValue(clock, local), at0.Hour()*100+at0.Minute(); got != want {
			t.Fatalf("%v: time %d", at0, got)
		}
	}
}

// TestCombining is named after what the predecessor got wrong: the order of the priorities counts, not that of the list.
func TestCombining(t *testing.T) {
	rules := func(algorithm string) string {
		return `{"message":{` + algorithm + `"rules":[
			{"decision":true,"priority":7},
			{"decision":false,"priority":3,"condition":{"attribute":"domain","operator":"equals","params":"a.example"}},
			{"decision":true,"condition":{"attribute":"domain","operator":"equals","params":"b.example"}},
			{"decision":false,"condition":{"attribute":"domain","operator":"equals","params":"b.example"}}]}}`
	}
	for algorithm, want := range map[string][3]Decision{
		"":                                       {No, No, Yes},
		`"combiningAlgorithm":"blockOverrides",`: {No, No, Yes},
		`"combiningAlgorithm":"allowOverrides",`: {Yes, Yes, Yes},
		`"combiningAlgorithm":"firstApplicable",`: {No, Yes, Yes},
	} {
		s := read(t, rules(algorithm))
		for i, from := range []address.Address{ann, bob, eve} {
			if got := s.Decide(Message, &Facts{From: from, To: ann}); got != want[i] {
				t.Errorf("%s %v: %d, not %d", algorithm, from, got, want[i])
			}
		}
		if s.Decide(Peer, &Facts{From: ann}) != Open {
			t.Error("rules for messages answer for peers")
		}
	}
	if (*Set)(nil).Decide(Message, &Facts{}) != Open {
		t.Error("no rules decide something")
	}
}

func TestTargets(t *testing.T) {
	s := read(t, `{"message":{"rules":[{"scope":"hyperty","target":"hyperty://b.example/bob","decision":false}]}}`)
	for _, x := range []struct {
		from, to address.Address
		want     Decision
	}{{ann, bob, No}, {bob, ann, No}, {ann, eve, Open}} {
		if got := s.Decide(Message, &Facts{From: x.from, To: x.to}); got != x.want {
			t.Errorf("%v to %v: %d", x.from, x.to, got)
		}
	}
}

// An answer that hangs on the clock holds until the next minute.
func TestUntil(t *testing.T) {
	s := read(t, `{"message":{"rules":[{"condition":["not",{"attribute":"time","operator":"lessThan","params":900}],"decision":true}]},"path":{"rules":[]}}`)
	if got := s.Until(Message, 61_000); got != 120_000 {
		t.Errorf("until %d", got)
	}
	if got := s.Until(Path, 61_000); got != 0 {
		t.Errorf("without the clock until %d", got)
	}
}

func TestErrors(t *testing.T) {
	rule := func(text string) string { return `{"message":{"rules":[{"decision":true},` + text + `]}}` }
	condition := func(text string) string { return rule(`{"decision":false,"condition":` + text + `}`) }
	for text, want := range map[string]string{
		`{`:               "policy: unexpected end of input (line 1, column 2)",
		`[]`:              "policy: expected an object, got a list",
		`{"messages":{}}`: "policy: messages: unknown key; expected one of message, node, path, peer, groups",
		`{"message":{}}`:  "policy: message.rules: missing",
		`{"message":{"combiningAlgorithm":"first","rules":[]}}`: `policy: message.combiningAlgorithm: unknown value "first"; expected one of blockOverrides, allowOverrides, firstApplicable`,
		rule(`7`):                                               "policy: message.rules[1]: expected an object, got a number",
		rule(`{}`):                                              "policy: message.rules[1].decision: missing",
		rule(`{"decision":"eh"}`):                               "policy: message.rules[1].decision: expected true, false or \"ask\"",
		rule(`{"decision":true,"priority":-1}`):                 "policy: message.rules[1].priority: expected a non-negative integer",
		rule(`{"decision":true,"scope":"hyperty"}`):             "policy: message.rules[1].target: missing; scope hyperty needs an address",
		rule(`{"decision":true,"target":"hyperty://a/b"}`):      "policy: message.rules[1].target: allowed only with scope hyperty",
		condition(`{"attribute":"domain","operator":"equals"}`): "policy: message.rules[1].condition.params: missing",
		condition(`{"attribute":"sender","operator":"equals","params":"x"}`):   `policy: message.rules[1].condition.attribute: unknown value "sender"; expected one of source, domain, scheme, dst, dstDomain, dstScheme, peer, user, date, weekday, time`,
		condition(`{"attribute":"peer","operator":"equals","params":"x"}`):     "policy: message.rules[1].condition.attribute: peer is not available in message rules",
		condition(`{"attribute":"domain","operator":"lessThan","params":"x"}`): "policy: message.rules[1].condition.operator: lessThan cannot be used with domain",
		condition(`{"attribute":"time","operator":"like","params":"1*"}`):      "policy: message.rules[1].condition.operator: like cannot be used with time",
		condition(`{"attribute":"time","operator":"equals","params":2460}`):    `policy: message.rules[1].condition.params: invalid time "2460"; expected "hh:mm"`,
		condition(`{"attribute":"date","operator":"in","params":["1/1"]}`):     `policy: message.rules[1].condition.params[0]: invalid date "1/1"; expected "yyyy-mm-dd" or "dd/mm/yyyy"`,
		condition(`{"attribute":"domain","operator":"in","params":"friends"}`): `policy: message.rules[1].condition.params: unknown group "friends"`,
		condition(`{"attribute":"source","operator":"equals","params":"ann"}`): `policy: message.rules[1].condition.params: address: "ann": no "://" after the scheme`,
		condition(`{"attribute":"time","operator":"between","params":[1]}`):    "policy: message.rules[1].condition.params: between takes 2 value(s), got 1",
		condition(`["not"]`):                  "policy: message.rules[1].condition: expected an operator (and, or, not) followed by conditions",
		condition(`["nor",{}]`):               `policy: message.rules[1].condition[0]: unknown value "nor"; expected one of and, or, not`,
		condition(`["or",{"attribute":"x"}]`): "policy: message.rules[1].condition[1].operator: missing",
		`{"peer":{"rules":[{"scope":"hyperty","target":"hyperty://a/b","decision":true}]}}`: "policy: peer.rules[0].target: allowed only in message and path rules",
		`{"path":{"rules":[{"decision":"later"}]}}`:                                         `policy: path.rules[0].decision: unknown value "later"; expected one of ask, never, upgrade, wait, only`,
	} {
		s, err := Read([]byte(text))
		if err == nil || err.Error() != want || s != nil {
			t.Errorf("%s:\n got %v\nwant %s", text, err, want)
		}
	}
}

func TestMatches(t *testing.T) {
	for _, x := range []struct {
		pattern, text string
		want          bool
	}{
		{"", "", true}, {"*", "", true}, {"*", "abc", true}, {"a*c", "abbc", true}, {"a*c", "abb", false}, {"*b*b*", "abab", true}, {"*b*b*", "aba", false},
		{"ab", "abc", false}, {"abc", "ab", false}, {strings.Repeat("a*", 20) + "b", strings.Repeat("a", 500), false},
	} {
		if matches(x.pattern, x.text) != x.want {
			t.Errorf("%q and %q", x.pattern, x.text)
		}
	}
}

// FuzzRead: whatever is read, or refused, never panics, neither then nor when it decides.
func FuzzRead(f *testing.F) {
	f.Add(`{"groups":{"g":["a.example"]},"message":{"combiningAlgorithm":"firstApplicable","rules":[{"name":"x","priority":1,"scope":"hyperty","target":"hyperty://a.example/ann","decision":true,"condition":["and",{"attribute":"domain","operator":"in","params":"g"},{"attribute":"time","operator":"between","params":[1,"2:03"]}]}]},"path":{"rules":[{"decision":"wait"}]},"peer":{"rules":[]},"node":{"rules":[]}}`)
	f.Add(`{"message":{"rules":[{"decision":false,"condition":{"attribute":"date","operator":"lessThan","params":"01/02/2030"}}]}}`)
	f.Fuzz(func(t *testing.T, text string) {
		s, err := Read([]byte(text))
		if (s == nil) != (err != nil) {
			t.Fatalf("%v and %v", s, err)
		}
		for q := range questions {
			s.Decide(q, &Facts{From: ann, To: bob, Peer: eve, Local: 1 << 41})
			s.Until(q, 1<<41)
		}
	})
}

func TestMaySingleOut(t *testing.T) {
	service, _ := address.Parse("hyperty://a.example/destinations")
	refuse := func(attribute, operator, params string) string {
		return `{"decision":false,"condition":["not",{"attribute":"` + attribute + `","operator":"` + operator +
			`","params":"` + params + `"}]}`
	}
	for rule, want := range map[string]bool{
		`{"decision":"ask"}`: true,
		`{"decision":true,"scope":"hyperty","target":"hyperty://a.example/destinations/rooms"}`: true,

		`{"decision":false}`: false,
		refuse("dst", "equals", "hyperty://a.example/destinations/rooms"): true,
		refuse("source", "in", "services"):                                true,
		refuse("source", "like", "hyperty://a.example/d*"):                true,
		refuse("dstScheme", "equals", "runtime"):                          true,
		refuse("dst", "equals", "hyperty://a.example/my-destinations"):    false,
		refuse("domain", "like", "*.example"):                             false,
		refuse("user", "equals", "ask"):                                   false,
	} {
		s := read(t, `{"groups":{"services":["hyperty://a.example/destinations"]},"message":{"rules":[`+rule+`]}}`)
		if got := s.MaySingleOut(service); got != want {
			t.Errorf("%s: got %v", rule, got)
		}
	}
}
