package destinations

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/configfile"
	"github.com/hyroute/hyroute/runtime/address"
)

// Config is a node's YAML configuration (docs/configuration.md). Its zero value is a node without peers on which every
// client may do everything.
type Config struct {
	Node       Node                 `yaml:"node"`
	Peers      map[string]Peer      `yaml:"peers"`
	Names      Names                `yaml:"names"`
	Transports map[string]Transport `yaml:"transports"`
	Settings   []Setting            `yaml:"addressSettings"`
	Addresses  []Entry              `yaml:"addresses"`
	RoomLogs   []RoomLog            `yaml:"roomLogs"`
	Users      []User               `yaml:"users" empty:"refuse"`
	Auth       Auth                 `yaml:"auth" empty:"refuse-all"`
	TLS        TLS                  `yaml:"tls" empty:"refuse-all"`
	Limits     Limits               `yaml:"limits"`
	Workers    Workers              `yaml:"workers"`
	Webhooks   []Webhook            `yaml:"webhooks"`
	Events     Events               `yaml:"events" empty:"refuse-all"`
	API        bool                 `yaml:"api"` // serve the HTTP API

	TURNServers []TURNServer `yaml:"turnServers"`

	file configfile.Report // empty unless read from a file
}

// Node is the node section of the configuration. Aliases are further host names by which destinations may refer to this
// node.
type Node struct {
	Aliases []string `yaml:"aliases"`
	Key     string   `yaml:"key"` // file with the key that identifies this node to peers; empty: a new key per run
}

// Peer is another node, whose destinations are reached through this one.
type Peer struct {
	URL    string `yaml:"url"`    // the peer's WebSocket URL; empty: wss://<host>/ws
	Domain string `yaml:"domain"` // the peer's own domain; empty: the host in destinations, without a port
}

// Names is the names section of the configuration: the separator, the wildcards and the maximum length of a name.
type Names struct {
	Separator  string `yaml:"separator"`
	SingleWord string `yaml:"singleWord"`
	AnyWords   string `yaml:"anyWords"`
	MaxBytes   int    `yaml:"maxNameBytes" unit:"bytes"`
}

// Transport configures how the clients of one protocol write destinations. Unset fields have the defaults listed in
// docs/configuration.md.
type Transport struct {
	AnycastPrefixes       []string `yaml:"anycastPrefixes"`
	MulticastPrefixes     []string `yaml:"multicastPrefixes"`
	TempAnycastPrefixes   []string `yaml:"tempAnycastPrefixes"`
	TempMulticastPrefixes []string `yaml:"tempMulticastPrefixes"`
	CreateType            string   `yaml:"createType"`                // anycast, multicast
	LookupType            string   `yaml:"lookupType"`                // anycast, multicast
	LookupPolicy          string   `yaml:"lookupPolicy"`              // adopt, strict, fixed
	AutoCreate            []string `yaml:"autoCreate" empty:"refuse"` // any of anycast, multicast
	OnTypeConflict        string   `yaml:"onTypeConflict"`            // error, capability, address
	PublishFailure        string   `yaml:"publishFailure"`            // MQTT 3.1.1: close, ack
	IgnoreHeaders         []string `yaml:"ignoreHeaders"`             // STOMP: unsupported headers to ignore
}

// Setting configures the addresses that match a pattern. For each field, the first matching Setting that sets it wins.
type Setting struct {
	Match               string `yaml:"match" empty:"refuse"`
	Type                string `yaml:"type"` // the type of a new address with an unqualified name
	AutoCreateAddresses *bool  `yaml:"autoCreateAddresses"`
	AutoCreateQueues    *bool  `yaml:"autoCreateQueues"`
	BothTypes           string `yaml:"bothTypes"` // allow, refuse
	MaxMessages         int    `yaml:"maxMessages"`
	MaxBytes            int    `yaml:"maxBytes" unit:"bytes"`
	// WhenFull is the policy for a full subscription to the topic: drop or refuse.
	WhenFull            string `yaml:"whenFull"`
	MaxDeliveryAttempts int    `yaml:"maxDeliveryAttempts"` // -1: unlimited
	// RedeliveryDelay is the delay in ms before a message that failed three times is delivered again. It doubles with
	// each further failure, up to 100 times this value.
	RedeliveryDelay *int   `yaml:"redeliveryDelay" unit:"ms"`
	DeadLetter      string `yaml:"deadLetter"` // an address, or discard
}

// Entry is an address that the node creates at start-up. It is written as a URI, or as a name and a type.
type Entry struct {
	Name string `yaml:"name" shorthand:"true"`
	Type string `yaml:"type"`
}

// UnmarshalYAML accepts a string, or a mapping with name and type.
func (e *Entry) UnmarshalYAML(unmarshal func(any) error) error {
	if unmarshal(&e.Name) == nil {
		return nil
	}
	var both struct {
		Name string `yaml:"name"`
		Type string `yaml:"type"`
	}
	err := unmarshal(&both)
	e.Name = both.Name
	e.Type = both.Type
	return err
}

// ConfigError reports an invalid entry of a configuration.
type ConfigError struct {
	Code, Entry, Why string
	Line             int // in the file; 0 if unknown
}

// Kind returns the code followed by the entry in parentheses, such as CONFIG_TYPE_MISSING(orders).
func (e *ConfigError) Kind() string {
	if e.Entry == "" {
		return e.Code
	}
	return e.Code + "(" + e.Entry + ")"
}

func (e *ConfigError) Error() string {
	if e.Line > 0 {
		return fmt.Sprintf("line %d: %s: %s", e.Line, e.Kind(), e.Why)
	}
	return e.Kind() + ": " + e.Why
}

func configError(code, entry, why string, more ...any) error {
	return &ConfigError{Code: code, Entry: entry, Why: fmt.Sprintf(why, more...)}
}

// ReadConfig reads a YAML configuration, expanding ${NAME} from the environment. An unknown key or an ambiguous value
// is an error that names its line.
func ReadConfig(r io.Reader) (c Config, err error) {
	data, err := io.ReadAll(r)
	if err == nil {
		c.file, err = configfile.Decode(data, &c)
	}
	if err != nil {
		return Config{}, err
	}
	return c, nil
}

// Line returns the line of the value at a path such as limits.memory or users[0].names, or 0 if it is unknown.
func (c *Config) Line(path string) int { return c.file.Lines[path] }

// locate adds the line of the value at a path, such as users[0], to a *ConfigError.
func (c *Config) locate(err error, path string, args ...any) error {
	if e, ok := errors.AsType[*ConfigError](err); ok {
		e.Line = c.Line(fmt.Sprintf(path, args...))
	}
	return err
}

func readRouting(text string) (address.Routing, bool) {
	for _, r := range []address.Routing{address.Anycast, address.Multicast} {
		if strings.EqualFold(text, r.String()) {
			return r, true
		}
	}
	return address.Unrouted, false
}

// Syntax returns the separator and wildcards of names, with defaults applied. The error is a *ConfigError.
func (c *Config) Syntax() (address.Syntax, error) {
	n := c.Names
	if n.MaxBytes < 0 {
		return address.Syntax{}, c.locate(configError("CONFIG_LIMIT_INVALID", "names", "maxNameBytes must be positive"),
			"names")
	}
	texts := []string{cmp.Or(n.Separator, "."), cmp.Or(n.SingleWord, "*"), cmp.Or(n.AnyWords, "#")}
	for i, text := range texts {
		if len(text) != 1 || strings.Contains(`\:$`, text) || text[0] <= ' ' || text[0] > '~' ||
			text == texts[(i+1)%3] {
			return address.Syntax{}, c.locate(configError("CONFIG_WILDCARD_SYNTAX", text,
				`separator, singleWord and anyWords must be three different ASCII characters other than \, : and $`),
				"names")
		}
	}
	return address.Syntax{Separator: texts[0][0], One: texts[1][0], Any: texts[2][0]}, nil
}

// read validates a configured entry and returns its address.
func (e *Entry) read(d *address.Dialect) (address.Destination, error) {
	r, err := d.Read(e.Name)
	if err != nil {
		return r.Destination, configError("CONFIG_NAME_INVALID", e.Name, "%v", err)
	}
	routing := r.Routing
	if e.Type != "" {
		said, ok := readRouting(e.Type)
		if !ok {
			return r.Destination, configError("CONFIG_TYPE_INVALID", r.Name,
				"type must be anycast or multicast, got %q", e.Type)
		}
		if routing != address.Unrouted && routing != said {
			return r.Destination, configError("CONFIG_TYPE_CONFLICT", r.Name, "the name is %v but type is %v", routing,
				said)
		}
		routing = said
	}
	r.Destination.Routing = routing
	switch {
	case routing == address.Unrouted:
		return r.Destination, configError("CONFIG_TYPE_MISSING", r.Name,
			"the address needs a type; write queue:///%s or topic:///%s", r.Name, r.Name)
	case r.Host != "":
		return r.Destination, configError("CONFIG_REMOTE_ADDRESS", e.Name,
			"the address belongs to another node; configure it there")
	case r.Temporary:
		return r.Destination, configError("CONFIG_NAME_INVALID", e.Name, "temporary addresses are created by clients")
	case r.Parameter("non-destructive") == "true":
		return r.Destination, configError("CONFIG_NAME_INVALID", e.Name, "non-destructive queues are not supported")
	case r.Pattern:
		return r.Destination, configError("CONFIG_WILDCARD_NAME", r.Name, "an address must not contain wildcards")
	case reserved(r.Name, d.Syntax) || strings.HasPrefix(r.Name, "$share/"):
		return r.Destination, configError("CONFIG_RESERVED_NAME", r.Name, "$SYS and $share are reserved")
	}
	return r.Destination, nil
}

// reserved reports whether the first word of a name is $SYS, which is reserved for the node.
func reserved(name string, s address.Syntax) bool {
	rest, ok := strings.CutPrefix(name, "$SYS")
	return ok && (rest == "" || rest[0] == s.Separator)
}

// setting is a validated and parsed Setting.
type setting struct {
	Setting
	routing    address.Routing
	deadLetter address.Destination
}

func (s *Setting) read(d *address.Dialect) (*setting, error) {
	parsed := &setting{Setting: *s}
	if s.Match == "" {
		return nil, configError("CONFIG_MATCH_MISSING", "addressSettings",
			"each entry needs a match pattern, such as orders.#")
	}
	var err error
	if parsed.Match, err = readPattern(s.Match, d.Syntax); err != nil {
		return nil, err
	}
	if s.RedeliveryDelay != nil && (*s.RedeliveryDelay < 0 || *s.RedeliveryDelay > 3_600_000) {
		return nil, configError("CONFIG_LIMIT_INVALID", s.Match, "redeliveryDelay must be between 0 and 1h")
	}
	if s.MaxMessages < 0 || s.MaxBytes < 0 {
		return nil, configError("CONFIG_LIMIT_INVALID", s.Match, "maxMessages and maxBytes must be positive")
	}
	var ok bool
	if parsed.routing, ok = readRouting(s.Type); !ok && s.Type != "" {
		return nil, configError("CONFIG_TYPE_INVALID", s.Match, "type must be anycast or multicast, got %q", s.Type)
	}
	parsed.BothTypes = strings.ToLower(s.BothTypes)
	if parsed.BothTypes != "" && parsed.BothTypes != "allow" && parsed.BothTypes != "refuse" {
		return nil, configError("CONFIG_POLICY_INVALID", s.Match, "bothTypes must be allow or refuse, got %q",
			s.BothTypes)
	}
	if _, ok := fullPolicies[strings.ToLower(s.WhenFull)]; !ok {
		return nil, configError("CONFIG_POLICY_INVALID", s.Match, "whenFull must be drop or refuse, got %q", s.WhenFull)
	}
	if s.DeadLetter != "" && !strings.EqualFold(s.DeadLetter, "discard") {
		r, err := (&Entry{Name: s.DeadLetter}).read(d)
		if err != nil {
			return nil, err
		}
		parsed.deadLetter = r
	}
	if s.MaxDeliveryAttempts > 0 && s.DeadLetter == "" {
		return nil, configError("CONFIG_DEAD_LETTER_MISSING", s.Match,
			"maxDeliveryAttempts needs deadLetter: an address such as queue:///dead, or discard")
	}
	return parsed, nil
}

var fullPolicies = map[string]broker.FullPolicy{
	"": broker.RefuseIfLasting, "drop": broker.DropWhenFull, "refuse": broker.RefuseWhenFull,
}

// defaultDeadLetter is the default dead-letter queue. By default, a message goes there after defaultAttempts
// deliveries.
var defaultDeadLetter = address.Destination{Routing: address.Anycast, Name: "dead-letters"}

const (
	defaultAttempts = 10
	defaultBackoff  = 100 * time.Millisecond
)

// settingsOf merges the defaults and all matching addressSettings entries into the settings of one address.
func (r *rules) settingsOf(name string) broker.Settings {
	s := broker.Settings{Attempts: defaultAttempts, DeadLetter: defaultDeadLetter, Rest: defaultBackoff}
	attempts := false
	dead := false
	rest := false
	for _, parsed := range r.settings {
		if !r.syntax.Match(parsed.Match, name) {
			continue
		}
		s.Messages = cmp.Or(s.Messages, parsed.MaxMessages)
		s.Bytes = cmp.Or(s.Bytes, parsed.MaxBytes)
		s.WhenFull = cmp.Or(s.WhenFull, fullPolicies[strings.ToLower(parsed.WhenFull)])
		if parsed.MaxDeliveryAttempts != 0 && !attempts {
			s.Attempts = max(0, parsed.MaxDeliveryAttempts)
			attempts = true
		}
		if parsed.RedeliveryDelay != nil && !rest {
			s.Rest = time.Duration(*parsed.RedeliveryDelay) * time.Millisecond
			rest = true
		}
		if parsed.DeadLetter != "" && !dead {
			s.DeadLetter = parsed.deadLetter
			dead = true
		}
	}
	if isEventTopic(name, r.syntax) {
		s.WhenFull = cmp.Or(s.WhenFull, broker.DropWhenFull) // the broker notifies the subscriber of drops
		if !attempts {                                       // no later event would correct a lost one
			s.Attempts = 0
		}
		if !dead { // other users may be able to read the dead letters
			s.DeadLetter = address.Destination{}
		}
	}
	return s
}
