package destinations

import (
	"errors"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/crypto/bcrypt"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

// User is a user who may connect. On a node without logins, every client has all permissions, but manage only if
// the node is local (see Config.IsLocal).
type User struct {
	Name      string     `yaml:"name"`
	Passcode  string     `yaml:"passcode"` // as `hyroute passcode` prints it
	Keys      []string   `yaml:"keys"`     // IDs of runtimes that log in as this user with their key
	Rights    []Right    `yaml:"rights"`
	Names     []string   `yaml:"names"`                // registry names that belong to this user
	Storage   int        `yaml:"storage" unit:"bytes"` // replaces limits.perUser.storage
	Limits    UserLimits `yaml:"limits" json:",omitzero"`
	FromToken bool       `yaml:"-"`                  // described by a token, not by the configuration
	Info      string     `yaml:"-" json:",omitzero"` // the token's claim info, as compact JSON
}

// Right lists a user's permissions for the addresses that match a pattern.
type Right struct {
	Pattern       string `yaml:"pattern" empty:"refuse"` // canonical, for all protocols
	Type          string `yaml:"type" empty:"refuse"`    // anycast or multicast; empty: both
	Send          bool   `yaml:"send"`
	Consume       bool   `yaml:"consume"`
	Browse        bool   `yaml:"browse"`
	CreateAddress bool   `yaml:"createAddress"`
	Manage        bool   `yaml:"manage"`  // purge, requeue and set parameters; moderate rooms
	Observe       bool   `yaml:"observe"` // join rooms as a read-only member
	Append        bool   `yaml:"append"`  // append to the logs of rooms, without reading or joining
}

// Use is an operation on a destination that needs a permission.
type Use string

// The values of Use.
const (
	Send    Use = "send"
	Consume Use = "consume"
	Browse  Use = "browse"
	Manage  Use = "manage"
	Observe Use = "observe"
	Append  Use = "append"
	create  Use = "createAddress"
)

func (r *Right) allows(use Use) bool {
	switch use {
	case Send:
		return r.Send
	case Consume:
		return r.Consume
	case Manage:
		return r.Manage
	case Observe:
		return r.Observe
	case Append:
		return r.Append
	case Browse:
		return r.Browse || r.Consume
	case create:
		return r.CreateAddress
	}
	return false
}

func (r *Right) hasType(routing address.Routing) bool {
	return r.Type == "" || strings.EqualFold(r.Type, routing.String())
}

// ID returns the user's name, or "" for a nil user, which stands for an anonymous client.
func (u *User) ID() string {
	if u == nil {
		return ""
	}
	return u.Name
}

// Details returns Info, or "" for a nil user.
func (u *User) Details() string {
	if u == nil {
		return ""
	}
	return u.Info
}

// allows reports whether a user has a permission for a destination or a whole pattern. A nil user has all permissions.
func (u *User) allows(use Use, d address.Destination, s address.Syntax) bool {
	if u == nil {
		return true
	}
	for i := range u.Rights {
		r := &u.Rights[i]
		if r.allows(use) && r.hasType(d.Routing) && s.Covers(r.Pattern, d.Name) {
			return true
		}
	}
	return false
}

// AllowsAny reports whether a user has a permission for some name that a pattern matches. A pattern without a type
// stands for queues and topics.
func (u *User) AllowsAny(use Use, pattern address.Destination, s address.Syntax) bool {
	return u == nil || slices.ContainsFunc(u.Rights, func(right Right) bool {
		typed := pattern.Routing == address.Unrouted || right.hasType(pattern.Routing)
		return typed && right.allows(use) && broker.Overlaps(s, right.Pattern, pattern.Name)
	})
}

// Allows reports whether a user has a permission for a destination or a whole pattern. A nil user has all permissions,
// but Manage only on a local node.
func (r *Resolver) Allows(u *User, use Use, d address.Destination) bool {
	if u == nil && use == Manage {
		return r.rules.Load().local
	}
	return u.allows(use, d, r.Syntax())
}

func (u *User) check(s address.Syntax, tokens bool) error {
	if u.Name == "" {
		return configError("CONFIG_USER_INVALID", "", "each user needs a name")
	}
	if _, err := bcrypt.Cost([]byte(u.Passcode)); err != nil && (u.Passcode != "" || len(u.Keys) == 0 && !tokens) {
		return configError("CONFIG_USER_INVALID", u.Name, "passcode must be a hash printed by `hyroute passcode`")
	}
	for _, key := range u.Keys {
		if !address.IsRuntimeID(key) {
			return configError("CONFIG_USER_INVALID", u.Name,
				"a key must be the 32-character ID that ends a runtime URL, got %q", key)
		}
	}
	return u.NormalizeRights(s)
}

// NormalizeRights validates the user's permissions and puts their patterns in canonical form. The error is a
// *ConfigError.
func (u *User) NormalizeRights(s address.Syntax) error {
	u.Rights = slices.Clone(u.Rights)
	for i, r := range u.Rights {
		if r.Pattern == "" {
			return configError("CONFIG_USER_INVALID", u.Name,
				`each entry in rights needs a pattern; "#" matches all addresses`)
		}
		var err error
		if u.Rights[i].Pattern, err = readPattern(r.Pattern, s); err != nil {
			return err
		}
		if _, ok := readRouting(r.Type); !ok && r.Type != "" {
			return configError("CONFIG_TYPE_INVALID", u.Name, "type must be anycast or multicast, got %q", r.Type)
		}
	}
	return nil
}

// User returns the configured user of that name, or nil.
func (r *Resolver) User(name string) *User { return r.rules.Load().users[name] }

// Current returns a user from an earlier login as the configuration has it now, or ErrLogin if it has lost access.
func (r *Resolver) Current(u *User) (*User, error) {
	switch rules := r.rules.Load(); {
	case slices.Contains(rules.revoked, u.ID()):
	case u == nil && rules.open, u != nil && u.FromToken:
		return u, nil
	case rules.users[u.ID()] != nil:
		return rules.users[u.ID()], nil
	}
	return nil, ErrLogin
}

// UserHeader is the STOMP header and MQTT 5 user property in which the node names the sender's verified user.
const UserHeader = "hyroute-user"

// IsUserHeader reports whether a receiver could take a client's header for UserHeader.
func IsUserHeader(key string) bool { return ResemblesHeader(key, UserHeader) }

// ResemblesHeader reports whether a receiver could take a header's key for name. Client libraries trim keys and change
// their case, and some split a header at its first colon after unescaping it.
func ResemblesHeader(key, name string) bool {
	if len(key) < len(name) {
		return false
	}
	key, _, _ = strings.Cut(key, ":")
	trimmed := strings.TrimFunc(key, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	return strings.EqualFold(trimmed, name)
}

// ErrLogin means that the user is unknown or has lost access, or that the passcode is wrong.
var ErrLogin = errors.New("destinations: wrong user name or password")

// Login returns the user with this name and passcode, or ErrLogin. On a node that needs no login, it returns a nil user
// and no error.
func (r *Resolver) Login(name, passcode string) (*User, error) {
	rules := r.rules.Load()
	if rules.open {
		return nil, nil
	}
	if rules.other == nil {
		return nil, ErrLogin
	}
	user, known := rules.users[name]
	known = known && user.Passcode != ""
	if !known {
		user = rules.other // so that timing does not reveal which users exist
	}
	if bcrypt.CompareHashAndPassword([]byte(user.Passcode), []byte(passcode)) != nil || !known {
		return nil, ErrLogin
	}
	return user, nil
}

// Holder returns the user whose keys include a runtime ID, or ErrLogin. On a node that needs no login, it returns a nil
// user and no error.
func (r *Resolver) Holder(runtime string) (*User, error) {
	rules := r.rules.Load()
	if u := rules.usersByKey[runtime]; u != nil || rules.open {
		return u, nil
	}
	return nil, ErrLogin
}

// HashPasscode returns the bcrypt hash of a passcode, for User.Passcode.
func HashPasscode(passcode string) (string, error) {
	hash, err := bcrypt.GenerateFromPassword([]byte(passcode), bcrypt.DefaultCost)
	return string(hash), err
}
