package destinations

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

// Resolver resolves names to destinations and checks permissions. Its methods are safe for concurrent use.
type Resolver struct {
	broker  broker.Broker
	rules   atomic.Pointer[rules]
	version atomic.Uint64
	making  sync.Mutex // held from checking that an address is missing until it is created
}

// New returns a Resolver with domain as an alias, and creates the configured addresses. Errors are a *ConfigError.
func New(domain string, c Config, b broker.Broker) (*Resolver, error) {
	r := &Resolver{broker: b}
	return r, r.Configure(domain, c)
}

// Configure replaces the configuration. After an error, the previous configuration stays in force unchanged.
func (r *Resolver) Configure(domain string, c Config) error {
	x, err := c.rules(domain)
	if err != nil {
		return err
	}
	if before := r.rules.Load(); before != nil && before.syntax != x.syntax {
		return wrong("CONFIG_SYNTAX_CHANGED", string(x.syntax.Separator), "changing the separator or wildcards needs a restart")
	}
	if before := r.rules.Load(); before != nil && !before.open() && x.open() {
		return wrong("CONFIG_USERS_GONE", "users", "without users or auth the node is open to everyone; that needs a restart")
	}
	r.making.Lock()
	defer r.making.Unlock()
	for _, d := range x.addresses {
		if err := r.create(x, broker.Address{Destination: d, Lasting: true}); err != nil {
			return err
		}
	}
	if err := x.limitStorage(r.broker); err != nil {
		return err
	}
	r.rules.Store(x)
	r.broker.Configure(x.settingsOf)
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
	x := r.rules.Load()
	return slices.ContainsFunc(x.settings, func(s *setting) bool {
		return s.RedeliveryDelay != nil && x.syntax.Match(s.Match, name)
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
	x := r.rules.Load()
	t := x.transports[transport]
	d, err := t.dialect.Read(name)
	if err != nil {
		return name
	}
	if d.Routing == address.Unrouted {
		knows := func(routing address.Routing) bool {
			return user.knows(address.Destination{Routing: routing, Name: d.Name}, x.syntax)
		}
		d.Routing, err = r.choose(x, t, d.Name, user)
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
	x := r.rules.Load()
	dialect := &x.transports[transport].dialect
	d, err := x.transports[Native].dialect.Read(uri)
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
	x := r.rules.Load()
	d, err := x.transports[transport].dialect.Read(name)
	if x.aliases[d.Host] {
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
}

// Effect says what Resolve did with a destination.
type Effect string

// The values of Effect.
const (
	Made     Effect = "new"      // the address was created for this request
	Existing Effect = "existing" // the address already existed
	Pattern  Effect = "pattern"  // the name is a pattern, so nothing is created
	Forward  Effect = "forward"  // the address belongs to another node, which resolves it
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
// that fails creates nothing. The error is an *address.DestinationError.
func (r *Resolver) Resolve(q Request) (Resolution, error) {
	x := r.rules.Load()
	t := x.transports[q.Transport]
	res, err := r.locate(x, t, &q)
	if err != nil || res.Effect == Relay {
		return res, err
	}
	if err := r.authorize(&q, &res); err != nil {
		return res, err
	}
	switch {
	case res.Host != "" && (q.Use == Manage || q.Use != Send && res.Temporary):
		return res, refuse(address.UnsupportedName, "elsewhere")
	case res.Temporary && res.Group != "":
		return res, refuse(address.UnsupportedName, "named-subscription")
	case res.Host != "":
		res.Effect = Forward
	case res.Pattern,
		reserved(res.Name, x.syntax) && !r.broker.Has(address.Destination{Routing: res.Routing, Name: res.Name}):
		res.Effect = Pattern // waiting for a reserved name creates nothing
	default:
		return r.find(x, t, &q, res)
	}
	return res, nil
}

// locate determines the host and routing type of a request's destination. It creates nothing.
func (r *Resolver) locate(x *rules, t *transport, q *Request) (Resolution, error) {
	res, err := x.read(t, q)
	if err != nil || res.Effect == Relay {
		return res, err
	}
	if x.aliases[res.Host] {
		res.Host = ""
	}
	if res.Host != "" {
		if _, ok := x.peers[res.Host]; !ok {
			return res, refuse(address.UnknownHost, res.Host)
		}
		return res, nil
	}
	if reserved(res.Name, x.syntax) && (q.Use == Send || res.Temporary) {
		return res, refuse(address.NotAuthorized, "reserved")
	}
	if res.Routing == address.Unrouted {
		if res.Routing, err = r.choose(x, t, res.Name, q.User); err != nil {
			return res, err
		}
		res.Adopted = !t.fixed && res.Routing == address.Multicast && x.newType(t, res.Name) == address.Anycast
	}
	if res.Pattern && res.Routing == address.Anycast {
		return res, refuse(address.UnsupportedName, "wildcard-anycast")
	}
	return res, nil
}

// read parses and validates a request's name and type, without looking at which addresses exist.
func (x *rules) read(t *transport, q *Request) (res Resolution, err error) {
	said, ok := readRouting(q.Type)
	if q.Type != "" && !ok {
		return res, refuse(address.MalformedName, "bad-type")
	}
	if q.Dynamic {
		if q.Name != "" {
			return res, refuse(address.MalformedName, "dynamic-with-address")
		}
		res.Routing = cmp.Or(said, address.Anycast)
		res.Temporary = true
		res.Name = temporaryName(q.Owner)
		return res, nil
	}
	if q.Name == "" && q.Transport == AMQP && q.Use == Send {
		res.Effect = Relay
		return res, nil
	}
	if res.Reading, err = t.dialect.Read(q.Name); err != nil {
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
	if q.Use != Send {
		if q.Transport == STOMP || q.Transport == Native {
			err = readTailWildcard(&res.Reading, x.syntax)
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
func (r *Resolver) choose(x *rules, t *transport, name string, user *User) (address.Routing, error) {
	if t.fixed {
		return t.lookup, nil
	}
	has := func(routing address.Routing) bool {
		// A leftover auto-created topic does not count: it would drop messages that a new queue would keep.
		d := address.Destination{Routing: routing, Name: name}
		return user.knows(d, x.syntax) && r.broker.Has(d) && !broker.Abandoned(r.broker, d)
	}
	usual := has(t.lookup)
	other := has(t.lookup.Other())
	switch {
	case usual && other:
		return 0, refuse(address.AmbiguousName, "")
	case usual:
		return t.lookup, nil
	case other && t.strict:
		return 0, refuse(address.WrongType, t.lookup.Other().String())
	case other:
		return t.lookup.Other(), nil
	}
	return x.newType(t, name), nil
}

// newType is the type of a bare name that does not exist yet.
func (x *rules) newType(t *transport, name string) address.Routing {
	for _, s := range x.settings {
		if s.routing != address.Unrouted && x.syntax.Match(s.Match, name) {
			return s.routing
		}
	}
	return t.create
}

// find looks up the address, and creates it if it is missing and creation is allowed.
func (r *Resolver) find(x *rules, t *transport, q *Request, res Resolution) (Resolution, error) {
	d := res.Destination
	d.Parameters = ""
	res.Effect = Existing
	if r.broker.Has(d) {
		return res, nil
	}
	res.Effect = Made
	_, has := sealOf(d.Name)
	returns := q.Use == Consume && has != "" // the owner recreates it; authorize has refused everyone else

	ownerless := q.Transport == MQTT || q.Transport == Native && q.Use != Consume // nobody would ever delete it
	if d.Temporary && !q.Dynamic && !returns && (res.Form.IsURI() || ownerless) {
		return res, refuse(address.DestinationMissing, "temporary")
	}
	r.making.Lock()
	defer r.making.Unlock()
	if r.broker.Has(d) {
		res.Effect = Existing
		return res, nil
	}
	if by := r.refusers(x, t, q, d); len(by) > 0 {
		return res, refuse(address.NoAutoCreate, strings.Join(by, ","))
	}
	a := broker.Address{Destination: res.Destination}
	if d.Temporary || d.Queue != "" {
		a.User = q.User.ID()
	}
	return res, r.create(x, a)
}

func (r *Resolver) create(x *rules, a broker.Address) error {
	d := a.Destination
	a.Queue = ""
	a.Settings = x.settingsOf(d.Name)
	if err := r.broker.Create(a); err != nil || d.Queue == "" {
		return err
	}
	a.Destination = d
	return broker.CreateQueue(r.broker, a)
}

// refusers lists the levels that forbid creating an address automatically: protocol, broker and permission.
func (r *Resolver) refusers(x *rules, t *transport, q *Request, d address.Destination) (by []string) {
	if !t.autoCreate[d.Routing] {
		by = append(by, "protocol")
	}
	addresses, queues, both := x.mayCreate(d.Name)
	twin := d
	twin.Routing = d.Routing.Other()
	twin.Queue = ""
	queued := d.Routing == address.Anycast || d.Queue != ""
	if !d.Temporary && (!addresses || queued && !queues || !both && r.broker.Has(twin)) {
		by = append(by, "broker")
	}
	if !d.Temporary && !q.User.allows(create, d, x.syntax) {
		by = append(by, "permission")
	}
	return by
}

func (x *rules) mayCreate(name string) (addresses, queues, both bool) {
	var a, q *bool
	bothTypes := ""
	for _, s := range x.settings {
		if x.syntax.Match(s.Match, name) {
			a = cmp.Or(a, s.AutoCreateAddresses)
			q = cmp.Or(q, s.AutoCreateQueues)
			bothTypes = cmp.Or(bothTypes, s.BothTypes)
		}
	}
	return a == nil || *a, q == nil || *q, bothTypes != "refuse"
}
