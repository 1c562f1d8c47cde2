package destinations

import (
	"errors"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

func configure(t *testing.T, text string) (*Resolver, *broker.Memory, error) {
	t.Helper()
	c, err := ReadConfig(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	b := &broker.Memory{}
	r, err := New("node-a.example", c, b)
	return r, b, err
}

// TestConfiguration checks the code and line of each invalid entry.
func TestConfiguration(t *testing.T) {
	for _, row := range []struct{ name, text, want string }{
		{"K1", "addresses: [{name: foo}]", "CONFIG_TYPE_MISSING(foo)"},
		{"K2", "addresses: [foo]", "CONFIG_TYPE_MISSING(foo)"},
		{"K3", "addresses: [{name: foo, type: fanout}]", "CONFIG_TYPE_INVALID(foo)"},
		{"K4", `addresses: ["queue:///foo"]`, "anycast:foo"},
		{"K5", `addresses: [{name: "queue:///foo", type: anycast}]`, "anycast:foo"},
		{"K6", `addresses: [{name: "queue:///foo", type: multicast}]`, "CONFIG_TYPE_CONFLICT(foo)"},
		{"K7", "addresses: [{name: foo, type: anycast}, {name: foo, type: multicast}]", "anycast:foo multicast:foo"},
		{"K8", "addresses: [{name: foo, type: anycast}, {name: foo, type: anycast}]", "CONFIG_DUPLICATE(foo)"},
		{"K8, as URIs", `addresses: ["queue:///foo", "queue://foo"]`, "CONFIG_DUPLICATE(foo)"},
		{"K9", `addresses: ["queue://node-b.example/foo"]`, "CONFIG_REMOTE_ADDRESS(queue://node-b.example/foo)"},
		{"K10", `addresses: [{name: "a.*", type: multicast}]`, "CONFIG_WILDCARD_NAME(a.*)"},
		{"K11", `transports: {stomp: {anycastPrefixes: ["/x/"], multicastPrefixes: ["/x/"]}}`, "CONFIG_PREFIX_CONFLICT(/x/)"},
		{"K12", `transports: {stomp: {anycastPrefixes: [""]}}`, "CONFIG_PREFIX_EMPTY(stomp)"},
		{"K13", `names: {separator: "*"}`, "CONFIG_WILDCARD_SYNTAX(*)"},
		{"K13, a backslash", `names: {singleWord: "\\"}`, `CONFIG_WILDCARD_SYNTAX(\)`},
		{"K16", `addresses: [{name: "$SYS.x", type: multicast}]`, "CONFIG_RESERVED_NAME($SYS.x)"},
		{"K16, a shared subscription", `addresses: [{name: "$share/g/c", type: anycast}]`, "CONFIG_RESERVED_NAME($share/g/c)"},
		{"MQTT syntax in a right", `users: [{name: u, passcode: "$2a$10$3ImQXwzRhW3kt8Ae9haOTeWHs5jz33cdpY1hsqKc0SfnRl5Eup6Xm", rights: [{pattern: "1000/#", send: true}]}]`, "CONFIG_MATCH_INVALID(1000/#)"},
		{"an MQTT wildcard", "addressSettings: [{match: a.+}]", "CONFIG_MATCH_INVALID(a.+)"},
		{"an ActiveMQ wildcard", "addressSettings: [{match: a.>}]", "CONFIG_MATCH_INVALID(a.>)"},
		{"a glob", "addressSettings: [{match: a*}]", "CONFIG_MATCH_INVALID(a*)"},
		{"escaped wildcards", `addressSettings: [{match: 'c\#.\+'}]`, ""},
		{"a transport that is none", "transports: {smtp: {}}", "CONFIG_TRANSPORT_UNKNOWN(smtp)"},
		{"a queue with other parameters is the same one", `addresses: ["queue:///foo", "queue:///foo?exclusive=true"]`, "CONFIG_DUPLICATE(foo)"},
		{"a temporary one", `addresses: ["temp-queue:///x"]`, "CONFIG_NAME_INVALID(temp-queue:///x)"},
		{"a key of two users", "users: [{name: a, keys: [rfvkpp36xteyyalqn6cyrytg2yq5jqmk]}, {name: b, keys: [rfvkpp36xteyyalqn6cyrytg2yq5jqmk]}]", "CONFIG_DUPLICATE(b)"},
		{"a key that is none", "users: [{name: a, keys: [abc]}]", "CONFIG_USER_INVALID(a)"},
		{"a passcode in clear", "users: [{name: u, passcode: secret}]", "CONFIG_USER_INVALID(u)"},
		{"a log without a pattern", "roomLogs: [{trim: true}]", "CONFIG_MATCH_MISSING(roomLogs)"},
		{"a log with a glob", "roomLogs: [{match: chat*}]", "CONFIG_MATCH_INVALID(chat*)"},
		{"a log without room", "roomLogs: [{match: a, maxBytes: 0}]", "CONFIG_LIMIT_INVALID(a)"},
		{"a log that expires at once", "roomLogs: [{match: a, maxAge: 0}]", "CONFIG_LIMIT_INVALID(a)"},
		{"documents that expire unasked", "roomLogs: [{match: a.*.yjs, maxAge: 1d}]", "CONFIG_LIMIT_INVALID(a.*.yjs)"},
		{"documents that expire", "roomLogs: [{match: a.*.yjs, maxAge: 1d, deleteDocuments: true}]", ""},
		{"documents that never expire", "roomLogs: [{match: a, deleteDocuments: true}]", "CONFIG_LIMIT_INVALID(a)"},
		{"a log", "roomLogs: [{match: a.#, maxBytes: 1 MB, maxAge: 30 days, trim: yes}]", ""},
		{"events", "events: {publish: [Rooms, logs, logs], grace: 2 s}", ""},
		{"unknown events", "events: {publish: [log.changed]}", "CONFIG_EVENTS_INVALID(events)"},
		{"no events", "events: {grace: 1s}", "CONFIG_EVENTS_INVALID(events)"},
		{"events without a grace period", "events: {publish: [rooms], grace: 0}", "CONFIG_LIMIT_INVALID(events)"},
		{"dead letters among the events", `addressSettings: [{match: a, deadLetter: "topic:///$SYS.events.log.changed"}]`,
			"CONFIG_RESERVED_NAME($SYS.events.log.changed)"},
		{"attempts without an end", `addressSettings: [{match: "#", maxDeliveryAttempts: 3}]`, "CONFIG_DEAD_LETTER_MISSING(#)"},
	} {
		_, b, err := configure(t, row.text)
		var wrong *ConfigError
		got := ""
		if errors.As(err, &wrong) {
			got = wrong.Kind()
			if wrong.Why == "" || wrong.Line != 1 {
				t.Errorf("%s: no cause or line: %v", row.name, err)
			}
		} else if err != nil {
			t.Errorf("%s: %v", row.name, err)
		}
		for _, r := range []address.Routing{address.Anycast, address.Multicast} {
			if b.Has(address.Destination{Routing: r, Name: "foo"}) {
				got = strings.TrimSpace(got + " " + r.String() + ":foo")
			}
		}
		if got != row.want {
			t.Errorf("%s: %s, and not %s", row.name, got, row.want)
		}
	}
}

// One queue of a topic collects from the start, if it is configured.
func TestConfiguredQueueOfATopic(t *testing.T) {
	_, b, err := configure(t, `addresses: ["topic:///news::audit", "topic:///news"]`)
	if err != nil || !b.Has(address.Destination{Routing: address.Multicast, Name: "news", Queue: "audit"}) {
		t.Errorf("it is not there (%v)", err)
	}
}

// A field that does not exist is an error that says where.
func TestConfigurationThatCanNotBeRead(t *testing.T) {
	_, err := ReadConfig(strings.NewReader("names:\n  seperator: x\n"))
	if err == nil || !strings.Contains(err.Error(), "seperator") || !strings.Contains(err.Error(), "2") {
		t.Errorf("%v", err)
	}
}

// K14, K15: a reload counts whole or not at all.
func TestReload(t *testing.T) {
	r, b, err := configure(t, `addressSettings: [{match: old, type: multicast}]`)
	if err != nil {
		t.Fatal(err)
	}
	resolve := func(name string) string {
		x, err := r.Resolve(Request{Transport: STOMP, Name: name, Use: Send})
		if err != nil {
			return err.Error()
		}
		return x.Destination.String()
	}
	for text, want := range map[string]string{
		"addresses: [\"queue:///new\", foo]": "CONFIG_TYPE_MISSING(foo)",
		`names: {separator: "/"}`:            "CONFIG_SYNTAX_CHANGED(/)",
	} {
		c, err := ReadConfig(strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		var wrong *ConfigError
		if err := r.Configure("node-a.example", c); !errors.As(err, &wrong) || wrong.Kind() != want {
			t.Errorf("%s: %v", text, err)
		}
	}
	if b.Has(address.Destination{Routing: address.Anycast, Name: "new"}) {
		t.Error("half of a configuration that was refused is in force")
	}
	if got := resolve("old"); got != "topic:///old" {
		t.Errorf("the old configuration is gone: %s", got)
	}
	before := r.Version()
	if err := r.Configure("node-a.example", Config{}); err != nil || r.Version() == before {
		t.Errorf("%v, version %d", err, r.Version())
	}
	if got := resolve("other"); got != "queue:///other" {
		t.Error(got)
	}
}

func TestLogin(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte("right"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	r, _, err := configure(t, `users: [{name: ann, passcode: "`+string(hash)+`", keys: [rfvkpp36xteyyalqn6cyrytg2yq5jqmk], rights: [{pattern: "a.#", type: anycast, send: true, createAddress: true}]}]`)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range [][2]string{{"ann", "wrong"}, {"bob", "right"}, {"", ""}} {
		if u, err := r.Login(row[0], row[1]); !errors.Is(err, ErrLogin) || u != nil {
			t.Errorf("%v: %v, %v", row, u, err)
		}
	}
	ann, err := r.Login("ann", "right")
	if err != nil {
		t.Fatal(err)
	}
	if same, err := r.Holder("rfvkpp36xteyyalqn6cyrytg2yq5jqmk"); same != ann || err != nil {
		t.Errorf("the holder of the key is %v (%v)", same, err)
	}
	if _, err := r.Holder("xyz"); !errors.Is(err, ErrLogin) {
		t.Error("any runtime is somebody")
	}
	for name, want := range map[string]string{
		"/queue/a.b": "", "/topic/a.b": "NOT_AUTHORIZED(send)", "/queue/b": "NOT_AUTHORIZED(send)",
	} {
		_, err := r.Resolve(Request{Transport: STOMP, Name: name, Use: Send, User: ann})
		var refused *address.DestinationError
		got := ""
		if errors.As(err, &refused) {
			got = refused.Kind()
		}
		if got != want {
			t.Errorf("%s: %v, and not %s", name, err, want)
		}
	}
	if _, err := r.Resolve(Request{Transport: STOMP, Name: "/queue/a.b", Use: Consume, User: ann}); err == nil {
		t.Error("who may send may consume")
	}
}

// X4: a bare name that was ambiguous means the one that is left.
func TestNameThatWasAmbiguous(t *testing.T) {
	r, b, err := configure(t, `addresses: ["queue:///foo"]`)
	if err != nil {
		t.Fatal(err)
	}
	topic := address.Destination{Routing: address.Multicast, Name: "foo"}
	resolve := func() string {
		x, err := r.Resolve(Request{Transport: STOMP, Name: "foo", Use: Send})
		if err != nil {
			return err.Error()
		}
		return x.Destination.String()
	}
	if err := b.Create(broker.Address{Destination: topic, Lasting: true}); err != nil {
		t.Fatal(err)
	}
	if got := resolve(); !strings.HasPrefix(got, "AMBIGUOUS") {
		t.Error(got)
	}
	b.Delete(topic)
	if got := resolve(); got != "queue:///foo" {
		t.Error(got)
	}
}

// Who may browse a queue hears of it, by whatever he calls it.
func TestStates(t *testing.T) {
	r, _, err := configure(t, `addresses: ["queue:///a.b", "topic:///a.b", "queue:///c"]`)
	if err != nil {
		t.Fatal(err)
	}
	some := &User{Name: "ann", Rights: []Right{{Pattern: "a.#", Type: "anycast", Browse: true}}}
	for _, row := range []struct {
		pattern string
		user    *User
		want    string
	}{
		{"", nil, "queue:///a.b topic:///a.b queue:///c"}, {"a.#", nil, "queue:///a.b topic:///a.b"}, {"queue:///a.b", nil, "queue:///a.b"},
		{"/topic/a.*", nil, "topic:///a.b"}, {"", some, "queue:///a.b"}, {"c", some, ""},
	} {
		states, err := r.States(row.pattern, row.user)
		var got []string
		for _, s := range states {
			got = append(got, s.At.String())
		}
		if strings.Join(got, " ") != row.want || err != nil {
			t.Errorf("%s: %v, and not %s (%v)", row.pattern, got, row.want, err)
		}
	}
	if _, err := r.States("queue://", nil); err == nil {
		t.Error("it names nothing")
	}
}
