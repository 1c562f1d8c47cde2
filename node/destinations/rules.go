package destinations

import (
	"cmp"
	"strings"

	"github.com/hyroute/hyroute/runtime/address"
)

// rules is a validated and parsed Config. It is immutable.
type rules struct {
	syntax     address.Syntax
	aliases    map[string]bool
	peers      map[string]Peer
	transports map[string]*transport
	settings   []*setting
	roomLogs   []RoomLog
	users      map[string]*User
	usersByKey map[string]*User // by runtime ID
	other      *User            // any user with a passcode; Login compares against it for unknown users
	revoked    []string
	limits     Limits
	open       bool                                        // clients need no login
	local      bool                                        // see Config.IsLocal
	addresses  map[address.Destination]address.Destination // keyed by the address without its parameters
}

func (c *Config) rules(domain string) (*rules, error) {
	syntax, err := c.Syntax()
	if err != nil {
		return nil, err
	}
	rules := &rules{
		syntax: syntax, aliases: map[string]bool{strings.ToLower(domain): true}, peers: map[string]Peer{},
		transports: map[string]*transport{},
		users:      map[string]*User{}, usersByKey: map[string]*User{},
		addresses: map[address.Destination]address.Destination{},
	}
	rules.open = !c.HasLogins()
	rules.local = c.IsLocal()
	rules.revoked = c.Auth.RevokedUsers
	rules.limits = c.Limits
	if err := cmp.Or(c.checkStorage(), c.checkUserLimits()); err != nil {
		return nil, err
	}
	if rules.roomLogs, err = c.roomLogs(syntax); err != nil {
		return nil, err
	}
	if err := c.checkEvents(); err != nil {
		return nil, err
	}
	for _, eventType := range c.Events.types() {
		topic := EventTopic(eventType, syntax)
		rules.addresses[topic] = topic
	}
	for _, alias := range c.Node.Aliases {
		rules.aliases[strings.ToLower(alias)] = true
	}
	for host, peer := range c.Peers {
		host = strings.ToLower(host)
		name := host
		if colon := strings.LastIndexByte(host, ':'); colon > strings.LastIndexByte(host, ']') {
			name = host[:colon]
		}
		rules.peers[host] = Peer{
			URL: cmp.Or(peer.URL, "wss://"+host+"/ws"), Domain: strings.ToLower(cmp.Or(peer.Domain, name)),
		}
	}
	for _, name := range []string{STOMP, MQTT, AMQP, Native, JMS, OpenWire} {
		if rules.transports[name], err = c.transport(name, syntax); err != nil {
			return nil, c.locate(err, "transports.%s", name)
		}
	}
	for name := range c.Transports {
		if rules.transports[name] == nil {
			err := configError("CONFIG_TRANSPORT_UNKNOWN", name, "expected stomp, mqtt, amqp, native, jms or openwire")
			return nil, c.locate(err, "transports.%s", name)
		}
	}
	if rules.transports[JMSOverAMQP], err = c.transport(JMSOverAMQP, syntax); err != nil {
		return nil, err
	}
	dialect := &rules.transports[JMS].dialect
	for i := range c.Settings {
		s, err := c.Settings[i].read(dialect)
		if err != nil {
			return nil, c.locate(err, "addressSettings[%d]", i)
		}
		rules.settings = append(rules.settings, s)
	}
	for i := range c.Addresses {
		d, err := c.Addresses[i].read(dialect)
		if err != nil {
			return nil, c.locate(err, "addresses[%d]", i)
		}
		same := d
		same.Parameters = ""
		if _, ok := rules.addresses[same]; ok {
			return nil, c.locate(configError("CONFIG_DUPLICATE", d.Name, "the %s is listed twice", d.Scheme()),
				"addresses[%d]", i)
		}
		rules.addresses[same] = d
	}
	for i := range c.Users {
		u := c.Users[i]
		if err := u.check(syntax, c.Auth.JWT != nil); err != nil {
			return nil, c.locate(err, "users[%d]", i)
		}
		if rules.users[u.Name] != nil {
			return nil, c.locate(configError("CONFIG_DUPLICATE", u.Name, "the user is listed twice"), "users[%d]", i)
		}
		for _, key := range u.Keys {
			if rules.usersByKey[key] != nil {
				err := configError("CONFIG_DUPLICATE", u.Name, "the key %s already belongs to %s", key,
					rules.usersByKey[key].Name)
				return nil, c.locate(err, "users[%d].keys", i)
			}
			rules.usersByKey[key] = &u
		}
		rules.users[u.Name] = &u
		if u.Passcode != "" {
			rules.other = &u
		}
	}
	return rules, nil
}
