package amqp

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
	"github.com/hyroute/hyroute/runtime/address"
)

// A source is what a consumer link reads: a queue, a queue browser, or a subscription to a topic.
type source struct {
	connection     *connection
	from           destinations.Resolution
	use            destinations.Use
	guard          *destinations.Guard
	options        broker.ConsumerOptions
	defaultOutcome outcome

	subscription    broker.ID // zero unless durable or shared
	durable, shared bool
	recovered       bool // found by the link's name alone, which is how JMS unsubscribes
}

// subscriptionData is stored with a subscription, to rebuild its terminus.
type subscriptionData struct {
	address string
	shared  bool
}

// encode returns d as a string, because a durable broker stores only strings as binding data.
func (d subscriptionData) encode() string { return strconv.FormatBool(d.shared) + " " + d.address }

func decodeSubscriptionData(data any) (subscriptionData, bool) {
	text, _ := data.(string)
	shared, name, ok := strings.Cut(text, " ")
	return subscriptionData{name, shared == "true"}, ok
}

// open resolves the source of an attach, and returns the terminus that is in effect.
func (s *source) open(l *link, a *codec.Attach) (t codec.Source, err error) {
	s.recovered = a.Source.IsNull()
	if s.recovered {
		t, err = s.recover(a)
	} else {
		err = codec.Decode(a.Source, &t)
	}
	if err == nil {
		err = s.readOptions(&t)
	}
	if err == nil && t.Dynamic {
		t.NodeProperties = deleteOnClose
		t.Address, err = l.createNode(terminusName(t.Address, t.Capabilities))
	}
	if err == nil {
		err = s.resolve(&t)
	}
	if err != nil {
		return t, err
	}
	// JMS applications expect redelivery in order, so a redelivery delay applies only if it is explicitly configured.
	s.options.NoBackoff = s.connection.jms && !s.connection.server.Resolver.SetsRedeliveryDelay(s.from.Name)
	priority, _ := strconv.Atoi(s.from.Parameter("consumer-priority")) // checked when the name was read
	s.options.Priority = cmp.Or(int(a.Properties.Get("priority").Int()), priority)
	if s.isTopic() {
		s.durable = t.Durable > 0 && t.ExpiryPolicy == "never"
		s.shared = t.Capabilities.Has("shared")
	}
	s.guard = s.connection.server.Resolver.Guard(s.connection.login, s.use, s.from)
	if s.shared {
		s.guard = s.guard.Shared()
	}
	s.options.Guard = s.guard
	if !s.durable {
		t.Durable = 0
		t.ExpiryPolicy = "link-detach"
		t.Timeout = 0
	}
	if (s.durable || s.shared) && (s.from.Host != "" || s.from.Temporary && s.durable) {
		return t, &address.DestinationError{Code: address.UnsupportedName, Detail: "named-subscription"}
	}
	if (s.durable || s.shared) && !s.recovered {
		s.subscription = s.identify(a.Name, s.shared, s.shared && t.Capabilities.Has("global"))
	}
	return t, s.guard.Check()
}

func (s *source) isTopic() bool { return s.from.Routing == address.Multicast && s.from.Queue == "" }

func (s *source) readOptions(t *codec.Source) (err error) {
	s.options.Origin = s.connection.origin
	if mode := t.DistributionMode; mode != "" && mode != "move" && mode != "copy" {
		return errorf(codec.NotImplemented, "distribution-mode must be move or copy, got %.40q", mode)
	}
	for key, filter := range t.Filter.Entries() {
		switch kind, value := filter.Described(); {
		case kind == codec.TypeNoLocalFilter:
			s.options.NoLocal = true
		case kind == codec.TypeSelectorFilter && (value.IsText() || value.Kind() == codec.Binary) &&
			s.options.Selector == nil:
			if s.options.Selector, err = broker.ParseSelector(value.Text()); err != nil {
				return err
			}
		case !filter.IsNull():
			return errorf(codec.NotImplemented, "the filter %.80q is not supported; a source can have one "+
				"apache.org:selector-filter:string and apache.org:no-local-filter:list", key.Text())
		}
	}
	s.defaultOutcome, err = readOutcome(t.DefaultOutcome)
	return err
}

// resolve finds the destination. The distribution mode "copy" browses a queue, and has no effect on a topic.
func (s *source) resolve(t *codec.Source) (err error) {
	n := terminusName(t.Address, t.Capabilities)
	addresses := s.connection.addresses
	if t.DistributionMode == "copy" && n.hint != address.Multicast {
		s.use = destinations.Browse
		if s.from, err = addresses.resolve(n, s.use); err != nil || !s.isTopic() {
			s.options.Browse = true
			return err
		}
	}
	s.use = destinations.Consume
	s.from, err = addresses.resolve(n, s.use)
	return err
}

// identify returns the broker's ID for a named subscription. Links that share a subscription append "|" and a suffix to
// its name.
func (s *source) identify(linkName string, shared, global bool) broker.ID {
	c := s.connection.container
	id := broker.ID{Protocol: destinations.AMQP, User: c.user, Owner: c.id, Name: linkName}
	if shared {
		id.Name, _, _ = strings.Cut(linkName, "|")
		id.Name = strings.Clone(id.Name)
	}
	if global {
		id.Owner = ""
	}
	if !s.durable {
		id.Protocol += "-volatile" // in JMS, durable and non-durable names are separate namespaces
	}
	return id
}

// recover rebuilds the terminus of the durable subscription that a link without a source names.
func (s *source) recover(a *codec.Attach) (codec.Source, error) {
	s.durable = true
	for _, shared := range []bool{false, true} {
		s.subscription = s.identify(a.Name, shared, a.Desired.Has("global"))
		b, _ := s.connection.server.Broker.Local().FindSubscription(s.subscription)
		if data, ok := decodeSubscriptionData(b.Data); ok && (data.shared || !shared) {
			return durableTerminus(b, data), nil
		}
	}
	return codec.Source{}, errorf(codec.NotFound, "there is no durable subscription named %.200q", s.subscription.Name)
}

func durableTerminus(b broker.Binding, data subscriptionData) codec.Source {
	const unsettledState = 2
	capabilities := []string{"topic"}
	filters := []codec.Value{}
	if data.shared {
		capabilities = append(capabilities, "shared")
	}
	if b.Selector != nil {
		selector := codec.NewDescribed(codec.TypeSelectorFilter, codec.NewString(b.Selector.String()))
		filters = append(filters, codec.NewSymbol("jms-selector"), selector)
	}
	if b.NoLocal != "" {
		noLocal := codec.NewDescribed(codec.TypeNoLocalFilter, codec.NewList())
		filters = append(filters, codec.NewSymbol("no-local"), noLocal)
	}
	return codec.Source{
		Address: data.address, Durable: unsettledState, ExpiryPolicy: "never", DistributionMode: "copy",
		Filter: codec.NewMap(filters...), Capabilities: codec.NewSymbols(capabilities...),
	}
}

// consume starts the broker's consumer. For a peer node's destination it waits for the peer.
func (s *source) consume(r broker.Receiver) (broker.Consumer, error) {
	server := s.connection.server
	options := s.options
	if !s.isTopic() || s.from.Host != "" {
		q, err := server.Broker.Queue(s.from.Destination)
		if err != nil {
			return nil, err
		}
		return q.Consume(r, options)
	}
	binding := s.guard.Binding(1, options.Selector)
	binding.Data = subscriptionData{s.from.Form.Write(s.from.Name), s.shared}.encode()
	if options.NoLocal {
		binding.NoLocal = options.Origin
	}
	if s.durable {
		server.warnNotStored("an AMQP client has a durable subscription")
	}
	options.Selector = nil
	options.NoLocal = false
	return server.Broker.Local().Subscribe(broker.SubscribeOptions{
		ID: s.subscription, Settings: server.Resolver.Settings(s.from.Name), Binding: binding,
		Shared: s.shared, Volatile: !s.durable,
	}, r, options)
}

// unsubscribe deletes a durable subscription after a closing detach. A subscription with other consumers is not
// deleted. That is an error only for a link that was attached just to delete it (see recovered).
func (s *source) unsubscribe() error {
	if !s.durable {
		return nil
	}
	if err := s.connection.server.Broker.Local().Unsubscribe(s.subscription); s.recovered {
		return err
	}
	return nil
}
