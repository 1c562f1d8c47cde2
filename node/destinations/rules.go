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
	holders    map[string]*User // by runtime ID
	other      *User            // any user with a passcode; Login compares against it for unknown users
	revoked    []string
	limits     Limits
	restricted bool                                        // a login is needed even without users
	addresses  map[address.Destination]address.Destination // keyed by the address without its parameters
}

// open reports whether clients need no login.
func (x *rules) open() bool { return len(x.users) == 0 && !x.restricted }

func (c *Config) rules(domain string) (*rules, error) {
	syntax, err := c.Syntax()
	if err != nil {
		return nil, err
	}
	x := &rules{
		syntax: syntax, aliases: map[string]bool{strings.ToLower(domain): true}, peers: map[string]Peer{}, transports: map[string]*transport{},
		users: map[string]*User{}, holders: map[string]*User{}, addresses: map[address.Destination]address.Destination{},
	}
	x.restricted = c.Auth.Restricted()
	x.revoked = c.Auth.RevokedUsers
	x.limits = c.Limits
	if err := c.checkStorage(); err != nil {
		return nil, err
	}
	if x.roomLogs, err = c.roomLogs(syntax); err != nil {
		return nil, err
	}
	if err := c.checkEvents(); err != nil {
		return nil, err
	}
	for _, eventType := range c.Events.types() {
		topic := EventTopic(eventType, syntax)
		x.addresses[topic] = topic
	}
	for _, alias := range c.Node.Aliases {
		x.aliases[strings.ToLower(alias)] = true
	}
	for host, peer := range c.Peers {
		host = strings.ToLower(host)
		name := host
		if colon := strings.LastIndexByte(host, ':'); colon > strings.LastIndexByte(host, ']') {
			name = host[:colon]
		}
		x.peers[host] = Peer{URL: cmp.Or(peer.URL, "wss://"+host+"/ws"), Domain: strings.ToLower(cmp.Or(peer.Domain, name))}
	}
	for _, name := range []string{STOMP, MQTT, AMQP, Native, JMS, OpenWire} {
		if x.transports[name], err = c.transport(name, syntax); err != nil {
			return nil, c.locate(err, "transports.%s", name)
		}
	}
	for name := range c.Transports {
		if x.transports[name] == nil {
			err := wrong("CONFIG_TRANSPORT_UNKNOWN", name, "expected stomp, mqtt, amqp, native, jms or openwire")
			return nil, c.locate(err, "transports.%s", name)
		}
	}
	if x.transports[JMSOverAMQP], err = c.transport(JMSOverAMQP, syntax); err != nil {
		return nil, err
	}
	dialect := &x.transports[JMS].dialect
	for i := range c.Settings {
		s, err := c.Settings[i].read(dialect)
		if err != nil {
			return nil, c.locate(err, "addressSettings[%d]", i)
		}
		x.settings = append(x.settings, s)
	}
	for i := range c.Addresses {
		d, err := c.Addresses[i].read(dialect)
		if err != nil {
			return nil, c.locate(err, "addresses[%d]", i)
		}
		same := d
		same.Parameters = ""
		if _, ok := x.addresses[same]; ok {
			return nil, c.locate(wrong("CONFIG_DUPLICATE", d.Name, "the %s is listed twice", d.Scheme()), "addresses[%d]", i)
		}
		x.addresses[same] = d
	}
	for i := range c.Users {
		u := c.Users[i]
		if err := u.check(syntax, c.Auth.JWT != nil); err != nil {
			return nil, c.locate(err, "users[%d]", i)
		}
		if x.users[u.Name] != nil {
			return nil, c.locate(wrong("CONFIG_DUPLICATE", u.Name, "the user is listed twice"), "users[%d]", i)
		}
		for _, key := range u.Keys {
			if x.holders[key] != nil {
				err := wrong("CONFIG_DUPLICATE", u.Name, "the key %s already belongs to %s", key, x.holders[key].Name)
				return nil, c.locate(err, "users[%d].keys", i)
			}
			x.holders[key] = &u
		}
		x.users[u.Name] = &u
		if u.Passcode != "" {
			x.other = &u
		}
	}
	return x, nil
}
