package host

import (
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/runtime/address"
)

// Encryption says when the messages that a node relays may be plaintext (docs/encryption.md). With the zero value,
// sessions are always encrypted end to end, and only plain JSON is not.
type Encryption string

// The modes of Options.Encryption.
const (
	EncryptionPrefer  Encryption = "prefer"  // use plaintext with a peer that, as the node says, cannot encrypt
	EncryptionRequire Encryption = "require" // plaintext is neither sent nor accepted
	EncryptionOff     Encryption = "off"
)

// Fingerprint formats a runtime's ID, or the ID in its URL, for people to compare: eight groups of four characters.
func Fingerprint(runtime string) (string, error) {
	id, ok := readRuntimeID(runtime)
	if !ok {
		return "", &Error{Code: BadAddress, To: runtime, Err: errNoRuntimeID}
	}
	var groups []string
	for group := range slices.Chunk([]byte(id), 4) {
		groups = append(groups, string(group))
	}
	return strings.Join(groups, " "), nil
}

// Fingerprint identifies this runtime's key. Others can put it in Options.Pins.
func (r *Runtime) Fingerprint() string {
	fingerprint, _ := Fingerprint(r.URL())
	return fingerprint
}

// Fingerprint identifies the sender's key. It is proven only if m.Encrypted is true, and is empty for plain JSON.
func (m *Message) Fingerprint() string {
	if m.local != 0 {
		return m.runtime.Fingerprint()
	}
	fingerprint, _ := Fingerprint(m.peer)
	return fingerprint
}

var errNoRuntimeID = errors.New("expected a runtime's ID, URL or fingerprint")

func readRuntimeID(text string) (id string, ok bool) {
	if url, err := address.Parse(text); err == nil && url.IsRuntime() {
		text = url.ID()
	}
	id = strings.ToLower(strings.Join(strings.Fields(text), ""))
	return id, address.IsRuntimeID(id)
}

// trust applies Options.Encryption and Options.Pins. It does not change, so any goroutine may use it.
type trust struct {
	mode Encryption
	// own maps a name into the runtime's own domain if the node could have claimed the name's domain instead. Without
	// this, the node could evade a pin by its choice of domain.
	own  func(name address.Address) address.Address
	pins map[address.Address]string // runtime IDs by name
	ids  map[string]bool            // the values of pins
}

// newTrust validates the encryption options and pins of a runtime. domain and node are the domain and URL of its node.
func newTrust(o *Options, domain string, node *url.URL) (*trust, error) {
	if !slices.Contains([]Encryption{"", EncryptionPrefer, EncryptionRequire, EncryptionOff}, o.Encryption) {
		return nil, badOption(`encryption is %q; expected "prefer", "require" or "off"`, o.Encryption)
	}
	t := &trust{mode: o.Encryption, pins: map[address.Address]string{}, ids: map[string]bool{}}
	t.own = func(name address.Address) address.Address {
		if _, other := o.Nodes[name.Domain()]; other || o.Domain != "" || !mayServe(name.Domain(), node) {
			return name
		}
		moved, _ := address.Parse(name.Scheme() + "://" + domain + name.Path())
		return moved
	}
	for text, value := range o.Pins {
		name, err := readAddress(text, domain)
		if err != nil || name.Class() != address.Entity || name != name.Entity() || name.ID() == "" {
			return nil, badOption("pins: %q is neither a name nor an address such as hyperty://domain/name", text)
		}
		id, ok := readRuntimeID(value)
		if !ok {
			return nil, badOption("pins: %s is %q; %w", text, value, errNoRuntimeID)
		}
		name = t.own(name)
		if other := t.pins[name]; other != "" && other != id {
			return nil, badOption("pins: %s has two pins; if their domains differ, set the domain option", name)
		}
		t.pins[name] = id
		t.ids[id] = true
	}
	return t, nil
}

// requires reports whether a session with a runtime must be encrypted.
func (t *trust) requires(peer address.Address) bool { return t.mode == "" || t.forbidsPlaintext(peer) }

// forbidsPlaintext reports whether not even plain JSON is allowed with a runtime, or with the name that is derived from
// its key. A pin forbids it, because the node could otherwise impersonate the runtime.
func (t *trust) forbidsPlaintext(peer address.Address) bool {
	return t.mode == EncryptionRequire || t.mode != EncryptionOff && len(t.ids) > 0 && t.ids[peer.ID()]
}

// allowsPlain reports whether plain JSON, which only the node vouches for, may go to or come from an address.
func (t *trust) allowsPlain(remote address.Address) bool {
	return !t.forbidsPlaintext(remote.Entity()) && t.pin(remote.Entity()) == ""
}

// allowsFallback reports whether a message for a session may leave as plain JSON, because the node says that its
// receiver has no sessions. The node says who owns a name, but it has no such say in an address that is derived from a
// key.
func (t *trust) allowsFallback(to address.Address) bool {
	owned := to.Class() == address.Entity || to.Class() == address.Runtime
	return !owned || !address.IsRuntimeID(to.ID()) || !t.requires(to.Entity())
}

// mayOwn reports whether the pins allow a runtime to own a name.
func (t *trust) mayOwn(runtime, name address.Address) bool {
	id := t.pin(name)
	return id == "" || id == runtime.ID()
}

func (t *trust) pin(name address.Address) (id string) {
	if len(t.pins) == 0 {
		return ""
	}
	return t.pins[t.own(name)]
}
