package destinations

import (
	"cmp"
	"crypto/rand"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

// Resolver resolves names to destinations and checks permissions. Its methods are safe for concurrent use.
type Resolver struct {
	// Refusals learns of the refusals of Resolve and Guard.Check. It may be nil, and must be set before those are called.
	// It must not block, nor reveal a temporary destination's name.
	Refusals func(u *User, use Use, to address.Destination)
	// Logger gets the first SpellingWarning of each protocol and use. It may be nil, and must be set before Resolve.
	Logger *slog.Logger

	misspelt sync.Map // of misspelling
	broker   broker.Broker
	rules    atomic.Pointer[rules]
	version  atomic.Uint64
	creating sync.Mutex // held from checking that an address is missing until it is created
}

// New returns a Resolver with domain as an alias, and creates the configured addresses. Errors are a *ConfigError.
func New(domain string, c Config, b broker.Broker) (*Resolver, error) {
	r := &Resolver{broker: b}
	return r, r.Configure(domain, c)
}

// Configure replaces the configuration. After an error, the previous configuration stays in force unchanged.
func (r *Resolver) Configure(domain string, c Config) error {
	rules, err := c.rules(domain)
	if err != nil {
		return err
	}
	if before := r.rules.Load(); before != nil && before.syntax != rules.syntax {
		return configError("CONFIG_SYNTAX_CHANGED", string(rules.syntax.Separator),
			"changing the separator or wildcards needs a restart")
	}
	if before := r.rules.Load(); before != nil && !before.open && rules.open {
		return configError("CONFIG_USERS_GONE", "users",
			"without users or auth the node is open to everyone; that needs a restart")
	}
	r.creating.Lock()
	defer r.creating.Unlock()
	for _, d := range rules.addresses {
		if err := r.create(rules, broker.Address{Destination: d, Lasting: true}); err != nil {
			return err
		}
	}
	rules.limitStorage(r.broker.Local())
	r.rules.Store(rules)
	r.broker.Configure(rules.settingsOf)
	r.version.Add(1)
	return nil
}

// Peers returns the other nodes, keyed by their host in destinations. The caller must not modify the map.
func (r *Resolver) Peers() map[string]Peer { return r.rules.Load().peers }

// Settings returns the settings for a subscription to a topic or pattern.
func (r *Resolver) Settings(name string) broker.Settings { return r.rules.Load().settingsOf(name) }

// Version returns a number that changes whenever a name may resolve differently than before.
func (r *Resolver) Version() uint64 { return r.version.Load() + r.broker.Version() }

// Syntax returns this node's separator and wildcards.
func (r *Resolver) Syntax() address.Syntax { return r.rules.Load().syntax }

// AcknowledgesFailures reports whether a failed MQTT 3.1.1 publish gets an ack. That version has no negative ack.
func (r *Resolver) AcknowledgesFailures() bool {
	return r.rules.Load().transports[MQTT].acknowledgesFailures
}

// IgnoresHeader reports whether the configuration accepts an unsupported STOMP header without effect.
func (r *Resolver) IgnoresHeader(key string) bool {
	return slices.Contains(r.rules.Load().transports[STOMP].ignoredHeaders, key)
}

// SetsRedeliveryDelay reports whether the configuration gives a redeliveryDelay for a name.
func (r *Resolver) SetsRedeliveryDelay(name string) bool {
	rules := r.rules.Load()
	return slices.ContainsFunc(rules.settings, func(s *setting) bool {
		return s.RedeliveryDelay != nil && rules.syntax.Match(s.Match, name)
	})
}

// Limits returns the limits as configured: a zero field means the default.
func (r *Resolver) Limits() Limits { return r.rules.Load().limits }

// Temporary parses a name and reports whether it is a client's private name for a temporary destination, such as
// /temp-queue/answers. Such a name means nothing to other clients.
func (r *Resolver) Temporary(transport, name string) (address.Destination, bool) {
	d, err := r.rules.Load().transports[transport].dialect.Read(name)
	return d.Destination, err == nil && d.Temporary && !d.Form.IsURI()
}

// Qualify converts a transport's name to a URI that all protocols understand. An invalid name is returned unchanged.
func (r *Resolver) Qualify(transport, name string) string { return r.QualifyFor(nil, transport, name) }

// QualifyFor is Qualify without revealing what exists to a user who has no permission for it. A bare name that the user
// has no permission for stays bare, for the receiver to resolve.
func (r *Resolver) QualifyFor(user *User, transport, name string) string {
	rules := r.rules.Load()
	t := rules.transports[transport]
	d, err := r.parse(t, name)
	if err != nil {
		return name
	}
	if d.Routing == address.Unrouted {
		knows := func(routing address.Routing) bool {
			return user.knows(address.Destination{Routing: routing, Name: d.Name}, rules.syntax)
		}
		d.Routing, err = r.choose(rules, t, d.Name, user)
		if err != nil || !t.fixed && !knows(address.Anycast) && !knows(address.Multicast) {
			return name
		}
	}
	return d.Destination.String()
}

// Unqualify is the inverse of Qualify. It returns a destination's name in the transport's own syntax if that name
// resolves to the same destination. Otherwise it returns a URI that the transport can read.
func (r *Resolver) Unqualify(transport, uri string) string {
	return r.UnqualifyFor(nil, transport, uri)
}

// UnqualifyFor is the inverse of QualifyFor.
func (r *Resolver) UnqualifyFor(user *User, transport, uri string) string {
	rules := r.rules.Load()
	dialect := &rules.transports[transport].dialect
	d, err := rules.transports[Native].dialect.Read(uri)
	if err != nil {
		return uri
	}
	own, err := dialect.Read(uri)
	if err != nil {
		return uri
	}
	for _, text := range []string{dialect.Write(d.Name), own.Form.Write(d.Name)} {
		if r.QualifyFor(user, transport, text) == uri {
			return text
		}
	}
	return uri
}

// Read parses a name without looking it up or creating anything.
func (r *Resolver) Read(transport, name string) (address.Reading, error) {
	rules := r.rules.Load()
	d, err := r.parse(rules.transports[transport], name)
	if rules.aliases[d.Host] {
		d.Host = ""
	}
	return d, err
}

// Request asks Resolve for the destination of a name, for one use.
type Request struct {
	Transport string
	Name      string // after the transport's own escaping has been removed
	Type      string // anycast or multicast in any letter case, if given separately from the name
	Use       Use
	Dynamic   bool // create a temporary address with a name that the node generates
	User      *User
	// Owner alone may consume from or recreate a new temporary address. Empty: anyone with its name may consume.
	Owner string
	// Answers, with Dynamic, makes a queue for the answers to a client's requests. No client may consume from it.
	Answers bool
	// Observe creates no missing topic for a subscriber, because the topic would change what its bare name means.
	Observe bool
}

// Effect says what Resolve did with a destination.
type Effect string

// The values of Effect.
const (
	Made     Effect = "new"      // the address was created for this request
	Existing Effect = "existing" // the address already existed
	Pattern  Effect = "pattern"  // the name is a pattern, so nothing is created
	Forward  Effect = "forward"  // the address belongs to another node, which resolves it
	Ended    Effect = "ended"    // the temporary address has ended, so the broker drops what is sent to it
	Relay    Effect = "relay"    // no address is named; each message names its own (AMQP)
)

// Resolution is the result of resolving a name.
type Resolution struct {
	address.Reading
	Effect Effect
	// Adopted means that a bare name is a topic only because that topic is in use. Send with broker.Message.Mandatory,
	// and resolve again on broker.ErrNoAddress.
	Adopted bool
}

// Resolve returns the destination of a request, and creates it if it does not exist and creation is allowed. A request
// that fails creates nothing. The error is or wraps an *address.DestinationError.
func (r *Resolver) Resolve(request Request) (Resolution, error) {
	rules := r.rules.Load()
	t := rules.transports[request.Transport]
	res, err := r.locate(rules, t, &request)
	if err != nil || res.Effect == Relay {
		return res, err
	}
	if err := r.authorize(&request, &res); err != nil {
		return res, err
	}
	r.logSpelling(&request, res.Destination)
	switch {
	case res.Host != "" && (request.Use == Manage || request.Use != Send && res.Temporary):
		return res, refuse(address.UnsupportedName, "elsewhere")
	case res.Temporary && res.Group != "":
		return res, refuse(address.UnsupportedName, "named-subscription")
	case res.Host != "":
		res.Effect = Forward
	case res.Pattern, request.Observe,
		reserved(res.Name, rules.syntax) && !r.broker.Has(address.Destination{Routing: res.Routing, Name: res.Name}):
		res.Effect = Pattern // observing, or waiting for a reserved name, creates nothing
	default:
		return r.find(rules, t, &request, res)
	}
	return res, nil
}

// locate determines the host and routing type of a request's destination. It creates nothing.
func (r *Resolver) locate(rules *rules, t *transport, request *Request) (Resolution, error) {
	res, err := r.read(rules, t, request)
	if err != nil || res.Effect == Relay {
		return res, err
	}
	if rules.aliases[res.Host] {
		res.Host = ""
	}
	if res.Host != "" {
		if !rules.hasPeer(res.Host) {
			return res, refuse(address.UnknownHost, res.Host)
		}
		return res, nil
	}
	if reserved(res.Name, rules.syntax) && (request.Use == Send || res.Temporary) {
		r.reportRefusal(request.User, request.Use, res.Destination)
		return res, refuse(address.NotAuthorized, "reserved")
	}
	if r.meansQueueOfTopic(rules, request, res.Destination) {
		res.Routing = address.Multicast
	}
	if res.Routing == address.Unrouted {
		if res.Routing, err = r.choose(rules, t, res.Name, request.User); err != nil {
			return res, err
		}
		res.Adopted = !t.fixed && res.Routing == address.Multicast && rules.newType(t, res.Name) == address.Anycast
	}
	if res.Pattern && res.Routing == address.Anycast {
		return res, refuse(address.UnsupportedName, "wildcard-anycast")
	}
	return res, nil
}

// read parses and validates a request's name and type.
func (r *Resolver) read(rules *rules, t *transport, request *Request) (res Resolution, err error) {
	said, ok := readRouting(request.Type)
	if request.Type != "" && !ok {
		return res, refuse(address.MalformedName, "bad-type")
	}
	if request.Dynamic {
		if request.Name != "" {
			return res, refuse(address.MalformedName, "dynamic-with-address")
		}
		res.Routing = cmp.Or(said, address.Anycast)
		res.Temporary = true
		res.Name = temporaryName(request.Owner)
		if request.Answers {
			res.Name = temporaryName(rand.Text()) + answersSuffix
		}
		return res, nil
	}
	if request.Name == "" && request.Transport == AMQP && request.Use == Send {
		res.Effect = Relay
		return res, nil
	}
	if res.Reading, err = r.parse(t, request.Name); err != nil {
		return res, err
	}
	if res.Routing != address.Unrouted && said != address.Unrouted && res.Routing != said {
		switch t.conflict {
		case "error":
			return res, refuse(address.TypeConflict, "")
		case "capability":
			res.Routing = said
		}
	}
	res.Routing = cmp.Or(res.Routing, said)
	if res.Parameter("non-destructive") == "true" {
		return res, refuse(address.UnsupportedName, "non-destructive")
	}
	if request.Use != Send {
		if request.Transport == STOMP || request.Transport == Native {
			err = readTailWildcard(&res.Reading, rules.syntax)
		}
		return res, err
	}
	if res.Group != "" {
		return res, refuse(address.MalformedName, "share-in-name")
	}
	if res.Pattern {
		return res, refuse(address.MalformedName, "wildcard-in-name")
	}
	return res, nil
}

func refuse(code, detail string) error { return &address.DestinationError{Code: code, Detail: detail} }

// choose returns a bare name's routing type. To hide their existence, it ignores addresses the user may not access.
func (r *Resolver) choose(rules *rules, t *transport, name string, user *User) (address.Routing, error) {
	if t.fixed {
		return t.lookup, nil
	}
	has := func(routing address.Routing) bool {
		// A leftover auto-created topic does not count: it would drop messages that a new queue would keep.
		d := address.Destination{Routing: routing, Name: name}
		return user.knows(d, rules.syntax) && r.broker.Has(d) && !r.broker.Local().Abandoned(d)
	}
	fallback := has(t.lookup)
	other := has(t.lookup.Other())
	switch {
	case fallback && other:
		return 0, refuse(address.AmbiguousName, "")
	case fallback:
		return t.lookup, nil
	case other && t.strict:
		return 0, refuse(address.WrongType, t.lookup.Other().String())
	case other:
		return t.lookup.Other(), nil
	}
	return rules.newType(t, name), nil
}

// newType is the type of a bare name that does not exist yet.
func (rules *rules) newType(t *transport, name string) address.Routing {
	for _, s := range rules.settings {
		if s.routing != address.Unrouted && rules.syntax.Match(s.Match, name) {
			return s.routing
		}
	}
	return t.create
}

// find looks up the address, and creates it if it is missing and creation is allowed.
func (r *Resolver) find(rules *rules, t *transport, request *Request, res Resolution) (Resolution, error) {
	d := res.Destination
	d.Parameters = ""
	res.Effect = Existing
	if r.broker.Has(d) {
		return res, nil
	}
	res.Effect = Made
	_, has := splitTemporaryName(d.Name)
	if d.Temporary && !request.Dynamic && request.Use == Send && has != "" { // this node has made the name
		res.Effect = Ended
		return res, nil
	}
	returns := request.Use == Consume && has != "" // the owner recreates it; authorize has refused everyone else

	// Nobody would ever delete a temporary address without an owner.
	ownerless := request.Transport == MQTT || request.Transport == Native && request.Use != Consume
	if d.Temporary && !request.Dynamic && !returns && (res.Form.IsURI() || ownerless) {
		return res, refuse(address.DestinationMissing, "temporary")
	}
	r.creating.Lock()
	defer r.creating.Unlock()
	if r.broker.Has(d) {
		res.Effect = Existing
		return res, nil
	}
	if by := r.refusers(rules, t, request, d); len(by) > 0 {
		if slices.Contains(by, "permission") {
			r.reportRefusal(request.User, create, d)
		}
		return res, refuse(address.NoAutoCreate, strings.Join(by, ","))
	}
	a := broker.Address{Destination: res.Destination}
	if d.Temporary || d.Queue != "" {
		a.User = request.User.ID()
	}
	return res, r.create(rules, a)
}

func (r *Resolver) create(rules *rules, a broker.Address) error {
	d := a.Destination
	a.Queue = ""
	a.Settings = rules.settingsOf(d.Name)
	if err := r.broker.Create(a); err != nil || d.Queue == "" {
		return err
	}
	a.Destination = d
	return r.broker.Local().CreateQueue(a)
}

// refusers lists the levels that forbid creating an address automatically: protocol, broker and permission.
func (r *Resolver) refusers(rules *rules, t *transport, request *Request, d address.Destination) (by []string) {
	if !t.autoCreate[d.Routing] {
		by = append(by, "protocol")
	}
	addresses, queues, both := rules.mayCreate(d.Name)
	otherType := d
	otherType.Routing = d.Routing.Other()
	otherType.Queue = ""
	queued := d.Routing == address.Anycast || d.Queue != ""
	if !d.Temporary && (!addresses || queued && !queues || !both && r.broker.Has(otherType)) {
		by = append(by, "broker")
	}
	if !d.Temporary && !request.User.allows(create, d, rules.syntax) {
		by = append(by, "permission")
	}
	return by
}

func (rules *rules) mayCreate(name string) (addresses, queues, both bool) {
	var a, q *bool
	bothTypes := ""
	for _, s := range rules.settings {
		if rules.syntax.Match(s.Match, name) {
			a = cmp.Or(a, s.AutoCreateAddresses)
			q = cmp.Or(q, s.AutoCreateQueues)
			bothTypes = cmp.Or(bothTypes, s.BothTypes)
		}
	}
	return a == nil || *a, q == nil || *q, bothTypes != "refuse"
}

// RefusesWhenFull reports whether a full subscription may refuse the publishers of a topic that a filter matches.
func (r *Resolver) RefusesWhenFull(filter string) bool {
	rules := r.rules.Load()
	return slices.ContainsFunc(rules.settings, func(s *setting) bool {
		refuses := fullPolicies[strings.ToLower(s.WhenFull)] == broker.RefuseWhenFull
		return refuses && broker.Overlaps(rules.syntax, s.Match, filter)
	})
}
