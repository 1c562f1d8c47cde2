package amqp

import (
	"crypto/rand"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
	"github.com/hyroute/hyroute/runtime/address"
)

// A name is an address as a client wrote it, with the routing type that its capabilities or annotations give.
type name struct {
	text string
	hint address.Routing
}

// terminusName returns the name of a source or target. Capabilities that claim both queue and topic give no type hint.
func terminusName(text string, capabilities codec.Value) name {
	queue := capabilities.Has("queue") || capabilities.Has("temporary-queue")
	topic := capabilities.Has("topic") || capabilities.Has("temporary-topic")
	switch {
	case queue == topic:
		return name{text: text}
	case queue:
		return name{text, address.Anycast}
	}
	return name{text, address.Multicast}
}

// addresses resolves the names that one connection uses, and owns its temporary destinations.
type addresses struct {
	server      *Server
	login       *auth.Login
	account     *budget.Account
	transport   string
	owner       string
	temporaries int
	aliases     map[string]alias // by the client's own name, such as /temp-queue/replies
}

type alias struct {
	uri    string
	remove func()
}

func newAddresses(s *Server, login *auth.Login, account *budget.Account, jms bool) *addresses {
	a := &addresses{
		server: s, login: login, account: account, transport: destinations.AMQP, owner: rand.Text(),
		aliases: map[string]alias{},
	}
	if jms {
		a.transport = destinations.JMSOverAMQP
	}
	return a
}

func (a *addresses) request(n name, use destinations.Use) destinations.Request {
	return destinations.Request{
		Transport: a.transport, Name: n.text, Type: n.hint.String(), Use: use, User: a.login.User(), Owner: a.owner,
	}
}

func (a *addresses) resolve(n name, use destinations.Use) (r destinations.Resolution, err error) {
	d, err := a.server.Resolver.Read(a.transport, n.text)
	d.Queue = ""
	switch {
	case err != nil || !d.Temporary || d.Host != "":
	case !d.Form.IsURI():
		n.text, err = a.expand(n.text, d.Routing)
	case use != destinations.Send && !a.server.Broker.Has(d.Destination): // the resolver would recreate it for its owner
		err = errTemporaryGone
	}
	if err != nil {
		return r, err
	}
	return a.server.Resolver.Resolve(a.request(n, use))
}

// expand returns the URI of the temporary destination behind an alias, and creates the destination on first use.
func (a *addresses) expand(text string, routing address.Routing) (string, error) {
	if known, ok := a.aliases[text]; ok {
		return known.uri, nil
	}
	d, remove, err := a.createTemporary(name{hint: routing})
	if err != nil {
		return "", err
	}
	if err := a.account.Reserve(len(text)); err != nil {
		remove()
		return "", err
	}
	a.aliases[text] = alias{d.String(), remove}
	return d.String(), nil
}

// createTemporary creates a temporary destination, which counts against the subscription limit until remove is called.
func (a *addresses) createTemporary(n name) (d address.Destination, remove func(), err error) {
	release, err := a.login.Subscribe(a.temporaries)
	if err != nil {
		return d, nil, err
	}
	request := a.request(n, destinations.Consume)
	request.Dynamic = true
	r, err := a.server.Resolver.Resolve(request)
	if err != nil {
		release()
		return d, nil, err
	}
	a.temporaries++
	return r.Destination, func() {
		a.server.Broker.Delete(r.Destination)
		a.temporaries--
		release()
	}, nil
}

// replyTo returns a reply address in the form that all protocols understand. With rewrite, AMQP consumers must get that
// form too, because they would take the client's own for another destination.
func (a *addresses) replyTo(n name) (uri string, rewrite bool, err error) {
	resolver := a.server.Resolver
	d, unreadable := resolver.Read(a.transport, n.text)
	if unreadable == nil && d.Temporary && !d.Form.IsURI() {
		uri, err = a.expand(n.text, d.Routing)
		return uri, true, err
	}
	request := a.request(n, destinations.Send)
	allows := func(routing address.Routing) bool {
		return resolver.Allows(request.User, destinations.Send, address.Destination{Routing: routing, Name: d.Name})
	}
	// A bare name means whichever type exists when the consumer answers.
	rewrite = d.Routing == address.Unrouted && allows(address.Anycast) != allows(address.Multicast)
	uri, err = resolver.ReplyTo(request)
	return uri, rewrite, err
}

func (a *addresses) close() {
	for _, known := range a.aliases {
		known.remove()
	}
}

// A sendTarget is a name that a client sends to, with its cached resolution.
type sendTarget struct {
	name
	to      address.Destination
	adopted bool
	version uint64 // the resolver's version at the time of resolution; 0 if unresolved
	user    *destinations.User
}

// refresh resolves the name again if addresses, configuration or permissions have changed.
func (t *sendTarget) refresh(a *addresses) error {
	version := a.server.Resolver.Version()
	user := a.login.User()
	if t.version == version && t.user == user {
		return nil
	}
	resolved, err := a.resolve(t.name, destinations.Send)
	if err == nil {
		*t = sendTarget{t.name, resolved.Destination, resolved.Adopted, version, user}
	}
	return err
}

// A send is a message that the broker has not accepted yet, with its target.
type send struct {
	message *broker.Message
	target  *sendTarget
}

// address sets the message's destination. With force it ignores the cached resolution.
func (s send) address(a *addresses, force bool) error {
	if force {
		s.target.version = 0
	}
	err := s.target.refresh(a)
	s.message.To = s.target.to
	s.message.Mandatory = s.target.adopted
	return err
}

// cost estimates the message's memory use in bytes.
func (s send) cost() int {
	m := s.message
	cost := 640 + 2*len(m.AMQP) + 64*len(m.Headers) // the properties are held both encoded and decoded
	if m.BodyInAMQP {
		return cost - len(m.Body)
	}
	return cost + len(m.Body)
}
