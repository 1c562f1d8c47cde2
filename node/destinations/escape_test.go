package destinations

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

var idPieces = []string{
	"a", "é", "😀", "/", `\`, `\`, "|", ":", "::", "://", "*", "#", "=", ".", "+", ">", " ", "\u00a0", "$", "%2F", "?", "{",
}

func randomID(random *rand.Rand) (id string) {
	for range 1 + random.IntN(4) {
		id += idPieces[random.IntN(len(idPieces))]
	}
	return id
}

// lookalikes returns IDs that a faulty escape would confuse with this one.
func lookalikes(id string, s address.Syntax, random *rand.Rand) []string {
	return []string{
		EscapeName(id, s), EscapePattern(id, s), url.PathEscape(id), strings.TrimSpace(id), strings.ReplaceAll(id, `\`, ""),
		strings.ReplaceAll(id, "/", "."), `\` + id, id + `\`, id + ".a", id + "::a", "a", "*", "#", randomID(random),
	}
}

func TestAnEscapedRightAllowsItsIDAndNoOther(t *testing.T) {
	for seed, names := range []Names{{}, {Separator: "/", SingleWord: "+"}, {Separator: "+", AnyWords: ">"}} {
		r, err := New("localhost", Config{Names: names}, &broker.Memory{})
		if err != nil {
			t.Fatal(err)
		}
		s, random := r.Syntax(), rand.New(rand.NewPCG(uint64(seed), 1))
		join := func(words ...string) string { return strings.Join(words, string(s.Separator)) }
		read := func(scheme, name string) address.Destination {
			d, err := r.Read(Native, scheme+":///"+strings.ReplaceAll(url.PathEscape(name), ":", "%3A"))
			if err != nil || d.Pattern {
				t.Fatalf("the name %q is read as %+v: %v", name, d, err)
			}
			return d.Destination
		}
		for _, kind := range []struct {
			pattern     string
			destination func(id string) address.Destination
		}{
			{join("$users", "%s"), r.UserTopic},
			{join("rooms", "%s"), func(id string) address.Destination { return Topic(roomwire.Topic(s, EscapeName(id, s))) }},
			{"%s", func(id string) address.Destination { return read("queue", EscapeName(id, s)) }},
			{join("t", "%s", string(s.Any)), func(id string) address.Destination {
				return read("topic", join("t", EscapeName(id, s), "x"))
			}},
		} {
			for range 2000 {
				id := randomID(random)
				pattern := fmt.Sprintf(kind.pattern, EscapePattern(id, s))
				user := &User{Name: "u", Rights: []Right{{Pattern: pattern, Send: true}}}
				if err := user.NormalizeRights(s); err != nil {
					t.Fatalf("with %+v, the ID %q: %v", names, id, err)
				}
				if warning := UserPatternWarning(pattern, s); warning != "" {
					t.Fatalf("with %+v, the ID %q: %s", names, id, warning)
				}
				for _, other := range append(lookalikes(id, s, random), id) {
					if other != "" && r.Allows(user, Send, kind.destination(other)) != (other == id) {
						t.Fatalf("with %+v, the right %q for %q is wrong about %q", names, pattern, id, other)
					}
				}
			}
		}
	}
}

func TestPatternsOfEarlierReleasesKeepTheirMeaning(t *testing.T) {
	for pattern, want := range map[string]string{
		`rooms.CORP\ann`: `rooms.CORP\ann`, `a\.b.\\`: `a\.b.\\`, `\*.\#.*.#`: `\*.\#.*.#`, `\+.\>`: `+.>`, `a\*b`: `a*b`,
		`a\\*b`: `a\*b`, `a\+b`: `a\+b`, `a%2Fb`: `a%2Fb`, `a\ b. c .d\\ .e`: `a\ b. c .d\\ .e`, `a::b|c=`: `a::b|c=`,
	} {
		if got, err := readPattern(pattern, address.DefaultSyntax); got != want {
			t.Errorf("%s: got %s and %v, want %s", pattern, got, err, want)
		}
	}
}

func TestTheAdviceOnSlashesNamesWhatWasMeant(t *testing.T) {
	advised := regexp.MustCompile(`write ([^\s;]{2,})`)
	for pattern, want := range map[string]string{
		"$users.Zm9v/YmFy":       `$users.Zm9v\/YmFy`,
		`$users.https://a\.b/c`:  `$users.https:\/\/a\.b\/c`,
		"rooms.team/red":         `rooms.team\/red`,
		"orders/+/#":             "orders.*.#",
		"orders/eu":              `orders.eu orders\/eu`,
		"$users.ann/a*":          "",
		"queue:///orders.eu.#.+": "",
	} {
		_, err := readPattern(pattern, address.DefaultSyntax)
		var got []string
		for _, found := range advised.FindAllStringSubmatch(fmt.Sprint(err), -1) {
			got = append(got, found[1])
		}
		if err == nil || strings.Join(got, " ") != want {
			t.Errorf("%s: got %v, want the advice %s", pattern, err, want)
		}
	}
}

func TestAWebhooksPatternCanHaveASlashAsItsErrorAdvises(t *testing.T) {
	r, err := New("localhost", Config{}, &broker.Memory{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.WebhookSource("topic:///t.a/b.#"); !strings.Contains(fmt.Sprint(err), "write t.a%2Fb.#") {
		t.Errorf("a plain slash got %v", err)
	}
	if from, err := r.WebhookSource("topic:///t.a%2Fb.#"); from.Name != "t.a/b.#" {
		t.Errorf("an encoded slash got %q and %v", from.Name, err)
	}
}

func TestARightThatMatchesPartsOfAUsersIDIsRefused(t *testing.T) {
	for pattern, refused := range map[string]bool{
		"$users.{org}.*": true, "$users.{org}.#": true, "$users.ann@example.com": true, "$users": true,
		`$users.CORP\ann`: true, `$users.CORP\\ann`: false, "$users.{app.owner}": false, "$users.*": false,
		"$users.#": false, `$users.\*`: false, `$users.a\/b`: false, "$usersOnline.a.b": false, "rooms.{org}.*": false,
	} {
		rights := []Right{{Pattern: pattern}}
		for _, c := range []Config{{Users: []User{{Rights: rights}}}, {Auth: Auth{Grants: []Grant{{Rights: rights}}}}} {
			if err := c.CheckMistakes(address.Syntax{Separator: '.', One: '*', Any: '#'}); (err != nil) != refused {
				t.Errorf("%s: got %v", pattern, err)
			}
		}
	}
}
