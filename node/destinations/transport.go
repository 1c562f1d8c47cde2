package destinations

import (
	"cmp"
	"strings"

	"github.com/hyroute/hyroute/runtime/address"
)

// The names of the transports.
const (
	STOMP    = "stomp"
	MQTT     = "mqtt"
	AMQP     = "amqp"
	Native   = "native"
	JMS      = "jms"
	OpenWire = "openwire"

	// JMSOverAMQP is for JMS clients of the AMQP acceptor. It has no section of its own: what transports.jms leaves
	// unset comes from transports.amqp.
	JMSOverAMQP = "jms over amqp"
)

// transport is a validated and parsed Transport.
type transport struct {
	dialect              address.Dialect
	create, lookup       address.Routing
	strict, fixed        bool
	autoCreate           [3]bool // by routing
	conflict             string
	acknowledgesFailures bool
	ignoredHeaders       []string
}

// prefixed lists the transports that accept /queue/, /topic/ and their temporary forms by default.
var prefixed = map[string]bool{STOMP: true, AMQP: true, JMSOverAMQP: true, Native: true}

func (c *Config) transport(name string, syntax address.Syntax) (*transport, error) {
	t := c.Transports[name]
	if name == JMSOverAMQP {
		t = c.Transports[JMS].over(c.Transports[AMQP])
	}
	parsed := &transport{dialect: address.Dialect{
		Syntax: syntax, Longest: c.Names.MaxBytes, Levels: name == MQTT, Brackets: name == OpenWire,
		Plain: name != JMS && name != JMSOverAMQP && name != OpenWire,
	}}
	parsed.ignoredHeaders = t.IgnoreHeaders
	if len(t.IgnoreHeaders) > 0 && name != STOMP {
		return nil, configError("CONFIG_POLICY_INVALID", name, "ignoreHeaders applies to stomp only")
	}
	if prefixed[name] {
		t.AnycastPrefixes = orDefault(t.AnycastPrefixes, "/queue/")
		t.MulticastPrefixes = orDefault(t.MulticastPrefixes, "/topic/")
		t.TempAnycastPrefixes = orDefault(t.TempAnycastPrefixes, "/temp-queue/")
		t.TempMulticastPrefixes = orDefault(t.TempMulticastPrefixes, "/temp-topic/")
	}
	for _, p := range []struct {
		texts []string
		is    address.Prefix
	}{
		{t.AnycastPrefixes, address.Prefix{Routing: address.Anycast}},
		{t.MulticastPrefixes, address.Prefix{Routing: address.Multicast}},
		{t.TempAnycastPrefixes, address.Prefix{Routing: address.Anycast, Temporary: true}},
		{t.TempMulticastPrefixes, address.Prefix{Routing: address.Multicast, Temporary: true}},
	} {
		for _, text := range p.texts {
			if text == "" {
				return nil, configError("CONFIG_PREFIX_EMPTY", name, "a prefix must not be empty")
			}
			for _, other := range parsed.dialect.Prefixes {
				if other.Text == text && name != JMSOverAMQP { // each of its two sections was checked alone
					return nil, configError("CONFIG_PREFIX_CONFLICT", text, "the prefix is listed twice for %s", name)
				}
			}
			p.is.Text = text
			parsed.dialect.Prefixes = append(parsed.dialect.Prefixes, p.is)
		}
	}
	fallback := "anycast"
	policy := "adopt"
	if name == MQTT {
		fallback = "multicast"
		policy = "fixed"
	}
	var ok, too bool
	parsed.create, ok = readRouting(cmp.Or(t.CreateType, fallback))
	parsed.lookup, too = readRouting(cmp.Or(t.LookupType, fallback))
	if !ok || !too {
		return nil, configError("CONFIG_TYPE_INVALID", name, "createType and lookupType must be anycast or multicast")
	}
	policy = cmp.Or(strings.ToLower(t.LookupPolicy), policy)
	parsed.strict = policy == "strict"
	parsed.fixed = policy == "fixed"
	if !parsed.strict && !parsed.fixed && policy != "adopt" {
		return nil, configError("CONFIG_POLICY_INVALID", name, "lookupPolicy must be adopt, strict or fixed, got %q",
			policy)
	}
	if t.AutoCreate == nil {
		t.AutoCreate = []string{"anycast", "multicast"}
	}
	for _, text := range t.AutoCreate {
		r, ok := readRouting(text)
		if !ok {
			return nil, configError("CONFIG_TYPE_INVALID", name, "autoCreate may list anycast and multicast, got %q",
				text)
		}
		parsed.autoCreate[r] = true
	}
	parsed.conflict = cmp.Or(strings.ToLower(t.OnTypeConflict), "error")
	switch parsed.conflict {
	case "error", "capability", "address":
	default:
		return nil, configError("CONFIG_POLICY_INVALID", name, "onTypeConflict must be error, capability or address")
	}
	switch cmp.Or(strings.ToLower(t.PublishFailure), "close") {
	case "ack":
		parsed.acknowledgesFailures = true
	case "close":
	default:
		return nil, configError("CONFIG_POLICY_INVALID", name, "publishFailure must be close or ack, got %q",
			t.PublishFailure)
	}
	return parsed, nil
}

// over fills the unset fields of t from base.
func (t Transport) over(base Transport) Transport {
	inherit := func(own *[]string, inherited []string) {
		if *own == nil {
			*own = inherited
		}
	}
	inherit(&t.AnycastPrefixes, base.AnycastPrefixes)
	inherit(&t.MulticastPrefixes, base.MulticastPrefixes)
	inherit(&t.TempAnycastPrefixes, base.TempAnycastPrefixes)
	inherit(&t.TempMulticastPrefixes, base.TempMulticastPrefixes)
	inherit(&t.AutoCreate, base.AutoCreate)
	t.CreateType = cmp.Or(t.CreateType, base.CreateType)
	t.LookupType = cmp.Or(t.LookupType, base.LookupType)
	t.LookupPolicy = cmp.Or(t.LookupPolicy, base.LookupPolicy)
	t.OnTypeConflict = cmp.Or(t.OnTypeConflict, base.OnTypeConflict)
	return t
}

func orDefault(texts []string, fallback string) []string {
	if texts == nil {
		return []string{fallback}
	}
	return texts
}
