package destinations

import (
	"errors"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
)

// outcome is the resolved destination, or the kind of the refusal.
func outcome(r *Resolver, q Request) string {
	res, err := r.Resolve(q)
	if refused, ok := errors.AsType[*address.DestinationError](err); ok {
		return refused.Kind()
	} else if err != nil {
		return err.Error()
	}
	return res.Destination.String()
}

func TestTemporaryPatternIsRefused(t *testing.T) {
	r, _, err := configure(t, "")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range [][2]string{
		{Native, "temp-topic:///#"}, {Native, "/temp-topic/#"}, {Native, "temp-topic:///acme.>"},
		{STOMP, "TEMP-TOPIC://node-a.example/*.news"}, {AMQP, "temp-topic:///%23"}, {MQTT, "temp-topic:///acme/+"},
		{MQTT, "$share/g/temp-topic:///#"},
	} {
		q := Request{Transport: row[0], Name: row[1], Use: Consume, User: &User{Name: "eve"}}
		if got := outcome(r, q); got != "NOT_AUTHORIZED(consume)" {
			t.Errorf("%s %s: %s", row[0], row[1], got)
		}
	}
}

func TestRefusalDoesNotRevealWhatExists(t *testing.T) {
	eve := &User{Name: "eve", Rights: []Right{{Pattern: "own.#", Send: true, Consume: true, CreateAddress: true}}}
	for _, settings := range []string{
		"", "transports: {stomp: {lookupPolicy: strict}}", `addressSettings: [{match: "#", autoCreateAddresses: no}]`,
	} {
		for _, existing := range []string{"", "queue:///x", "topic:///x", "queue:///x, topic:///x::q"} {
			r, _, err := configure(t, "addresses: ["+existing+"]\n"+settings)
			if err != nil {
				t.Fatal(err)
			}
			for _, use := range []Use{Send, Consume, Browse, Manage} {
				for _, name := range []string{"x", "/queue/x", "/topic/x", "x::q", "topic:///x::q"} {
					got := outcome(r, Request{Transport: STOMP, Name: name, Use: use, User: eve})
					if got != "NOT_AUTHORIZED("+string(use)+")" {
						t.Errorf("%s %s with [%s] and %q: %s", use, name, existing, settings, got)
					}
				}
			}
			if got := r.QualifyFor(eve, STOMP, "x"); got != "x" {
				t.Errorf("with [%s], the reply address x became %s", existing, got)
			}
		}
	}
}

type fixedUser struct{ user *User }

func (f fixedUser) User() *User { return f.user }

func TestWildcardIsNarrowedOnlyWhereThatIsEnforced(t *testing.T) {
	const config = "auth: {anonymous: false}\npeers: {b.example: {}}"
	r, _, err := configure(t, config)
	if err != nil {
		t.Fatal(err)
	}
	ann := &User{Name: "ann", Rights: []Right{{Pattern: "a.*.x", Consume: true}, {Pattern: "b.#", Send: true}}}
	const refused = "NOT_AUTHORIZED(consume)"
	for name, want := range map[string]string{
		"#": "topic:///#", "+/b/#": "topic:///*.b.#", "a/+": refused, "b/#": refused, "$share/g/#": refused,
		"topic://b.example/#": refused,
	} {
		if got := outcome(r, Request{Transport: MQTT, Name: name, Use: Consume, User: ann}); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
	all := Request{Transport: MQTT, Name: "#", Use: Consume, User: ann}
	if res, _ := r.Resolve(all); r.Guard(fixedUser{}, Consume, res).Check() == nil {
		t.Error("an anonymous client of a closed node may receive")
	}

}
