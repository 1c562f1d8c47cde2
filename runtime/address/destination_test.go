package address

import (
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"
)

func TestMatch(t *testing.T) {
	for _, row := range []struct {
		pattern, name string
		match         bool
	}{
		{"a.*", "a.b", true}, {"a.*", "a", false}, {"a.*", "a.b.c", false}, {"a.*", "a.", true},
		{"a.#", "a", true}, {"a.#", "a.b.c", true}, {"a.#", "ab", false},
		{"#", ".a", true}, {"#", "$SYS.x", false}, {"*", "a", true}, {"*", ".a", false},
		{"*.*", ".a", true}, {"*.#", "$SYS.x", false}, {"$SYS.#", "$SYS.x", true},
		{"$SYS.#", "$SYS.events.a", false}, {"$SYS.*.a", "$SYS.events.a", false}, {"$SYS", "$SYS.events", false},
		{"$SYS.events.#", "$SYS.events.a", true}, {"$SYS.events.#", "$SYS.events", true}, {"$SYS.#", "$SYS", true},
		{"news.*.sport", "news.europe.sport", true}, {"news.*.sport", "news.europe.uk.sport", false},
		{"a.#.c", "a.c", true}, {"a.#.c", "a.b.b.c", true},
		{`a.\*.c`, "a.b.c", false}, {`a.\*.c`, `a.\*.c`, true}, {`1\.0.*`, `1\.0.x`, true}, {"1.0.*", `1\.0.x`, false},
	} {
		if DefaultSyntax.Match(row.pattern, row.name) != row.match {
			t.Errorf("%s stands for %s: %t", row.pattern, row.name, !row.match)
		}
	}
}

// A backtracking matcher would not finish this.
func TestMatchWithManyWildcards(t *testing.T) {
	pattern, name := strings.Repeat("#.a.", 40)+"b", strings.Repeat("a.", 100)
	if DefaultSyntax.Match(pattern, name+"c") || DefaultSyntax.Covers(pattern, name+"*") {
		t.Error("matched a name with another last word")
	}
	if !DefaultSyntax.Match(pattern, name+"b") {
		t.Error("no match")
	}
}

// TestCovers: who may take a.b may not take a.# for that.
func TestCovers(t *testing.T) {
	for _, row := range []struct {
		right, asked string
		covers       bool
	}{
		{"a.b", "a.b", true}, {"a.b", "a.#", false}, {"a.*", "a.#", false}, {"a.#", "a.*", true}, {"a.#", "a.#", true}, {"a.#", "a", true},
		{"#", "a.*.b", true}, {"#", "$SYS.x", false}, {"a.*", "a.*", true}, {"a.*", "a.b", true}, {"*.b", "a.*", false}, {"a.#.c", "a.b.*.c", true},
		{"a.#.c", "a.#", false},
	} {
		if DefaultSyntax.Covers(row.right, row.asked) != row.covers {
			t.Errorf("%s covers %s: %t", row.right, row.asked, !row.covers)
		}
	}
}

// TestApplicationsNames: use cases 4 and 5.
func TestApplicationsNames(t *testing.T) {
	for text, want := range map[string]string{
		"foo": "queue:///foo", "queue://foo": "queue:///foo", "queue:///foo": "queue:///foo", "QUEUE://foo": "queue:///foo",
		"a/b": "queue:///a/b", "queue://B.example:5672/a/b": "queue://b.example:5672/a/b", "a%2Fb": "queue:///a%252Fb", "queue:///a%2Fb": "queue:///a/b",
		"queue:///a%3A%3Ab": "queue:///a%3A%3Ab", "news::audit": "queue:///news::audit", "a?exclusive=true&durable=false": "queue:///a?durable=false&exclusive=true",
		`a\b`: `queue:///a%5C%5Cb`, "caf\u00e9": "queue:///caf%C3%A9", "a.*": "queue:///a.*", "a:b": "queue:///a:b",
	} {
		d, err := Queue(text)
		if err != nil || d.String() != want {
			t.Errorf("%q is %s, not %s (%v)", text, d, want, err)
		}
		if again, err := Queue(d.String()); err != nil || again != d {
			t.Errorf("%q is %+v, and read again %+v (%v)", text, d, again, err)
		}
	}
	var refused *DestinationError
	if _, err := Topic("queue:///x"); !errors.As(err, &refused) || refused.Kind() != TypeConflict {
		t.Errorf("a topic that is a queue: %v", err)
	}
}

var mqtt = Dialect{Syntax: DefaultSyntax, Levels: true, Plain: true}

// FuzzDestination reads any text in each dialect: what is taken comes back from its full name, and in the client's own form.
func FuzzDestination(f *testing.F) {
	for _, seed := range []string{
		"foo", "queue://foo", "topic:///a/#", "$share/g/a/+", "a/b", "1.0/x", "x/*/y", `a\b`, "/", "a//b", "temp-queue:///x::y?durable=true",
		"queue://[::1]:5672/a%2Fb", "/queue/foo", "news.>", "a.#", `\#`, `a\`, `a.\*b`, "+", "$SYS/x", "queue:///a%5C%5Cb", "a%2Fb",
		"ping/fe80::1/state", ":::", "a\tb",
	} {
		f.Add(seed)
	}
	slashes := Syntax{'/', '+', '#'}
	dialects := map[string]*Dialect{
		"plain": {Syntax: DefaultSyntax}, "mqtt": &mqtt, "openwire": {Syntax: DefaultSyntax, Brackets: true},
		"prefixed": {Syntax: DefaultSyntax, Plain: true, Prefixes: []Prefix{{Text: "/queue/", Routing: Anycast}, {Text: "/topic/", Routing: Multicast}}},
		"slashes":  {Syntax: slashes, Plain: true}, "mqtt with slashes": {Syntax: slashes, Levels: true, Plain: true},
	}
	f.Fuzz(func(t *testing.T, text string) {
		for name, d := range dialects {
			r, err := d.Read(text)
			if err != nil {
				var refused *DestinationError
				if !errors.As(err, &refused) || refused.Error() == "" {
					t.Errorf("%s: %q: %T", name, text, err)
				}
				continue
			}
			if canonical, pattern := d.Syntax.canonical(r.Name); canonical != r.Name || pattern != r.Pattern {
				t.Errorf("%s: %q is %q, whose canonical form is %q (%t)", name, text, r.Name, canonical, pattern)
			}
			if !d.Syntax.Match(r.Name, r.Name) {
				t.Errorf("%s: %q does not stand for itself", name, r.Name)
			}
			full := r.Destination
			if full.Routing == Unrouted {
				full.Routing = Multicast
			}
			again, err := (&Dialect{Syntax: d.Syntax, Longest: 1 << 20}).Read(full.String())
			if err != nil || again.Destination != full || again.Pattern != r.Pattern {
				t.Errorf("%s: %q is %+v, written %s, which is %+v (%v)", name, text, full, full, again.Destination, err)
			}
			if r.Pattern || r.Queue != "" || strings.Contains(text, "%") {
				continue // a name is delivered, and no pattern; a level can not hold %, + and # as such
			}
			own, err := d.Read(r.Form.Write(r.Name))
			if err != nil || own.Name != r.Name {
				t.Errorf("%s: %q is %q, delivered as %q, which is %q (%v)", name, text, r.Name, r.Form.Write(r.Name), own.Name, err)
			}
		}
	})
}

// What an application calls a queue has one full name, in Go as in a page (web/test/unit/destinations.test.ts).
func TestCalled(t *testing.T) {
	text, err := os.ReadFile("testdata/called.json")
	if err != nil {
		t.Fatal(err)
	}
	var rows [][2]*string
	if err := json.Unmarshal(text, &rows); err != nil {
		t.Fatal(err)
	}
	for _, row := range rows {
		d, err := Queue(*row[0])
		if (err == nil) != (row[1] != nil) || err == nil && d.String() != *row[1] {
			t.Errorf("%s: %v (%v)", *row[0], d, err)
		}
	}
}

func BenchmarkDestination(b *testing.B) {
	prefixed := Dialect{Syntax: DefaultSyntax, Plain: true, Prefixes: []Prefix{{Text: "/queue/", Routing: Anycast}, {Text: "/topic/", Routing: Multicast}}}
	for _, row := range []struct {
		name, text string
		dialect    *Dialect
	}{
		{"prefix", "/topic/news.europe.sport", &prefixed}, {"uri", "queue:///orders", &prefixed}, {"bare", "orders", &prefixed},
		{"mqtt", "sensors/kitchen/temperature", &mqtt},
	} {
		b.Run(row.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := row.dialect.Read(row.text); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func TestRefusedCreationNamesThePermission(t *testing.T) {
	for detail, want := range map[string]bool{"permission": true, "broker,permission": true, "broker": false} {
		text := (&DestinationError{NoAutoCreate, detail}).Error()
		if strings.Contains(text, "createAddress") != want {
			t.Errorf("with the detail %q, the text is %q", detail, text)
		}
	}
}
