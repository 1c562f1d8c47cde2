package address

import (
	"errors"
	"strconv"
	"strings"
	"unicode/utf8"
)

// MaxLength is the maximum length of an address in bytes.
const MaxLength = 512

// Address is a parsed address in canonical form. The zero value means no address. Addresses can be compared with ==.
type Address struct {
	url   string
	parts parts
}

// parts packs the class, offsets and hash of a URL into one number, so that addresses are cheap to compare and to use
// as map keys. From the lowest bit up it holds the class (4 bits), the scheme's length (8), the domain's start (11),
// the host's end (11), the first path segment's end (11) and a hash (19). The hash tells most addresses apart without
// comparing their bytes.
type parts uint64

func (p parts) class() Class     { return Class(p & 0xf) }
func (p parts) schemeEnd() int   { return int(p >> 4 & 0xff) }
func (p parts) domainStart() int { return int(p >> 12 & 0x7ff) }
func (p parts) hostEnd() int     { return int(p >> 23 & 0x7ff) }
func (p parts) entityEnd() int   { return int(p >> 34 & 0x7ff) }

func partsOf(class Class, schemeEnd, domainStart, hostEnd, entityEnd int, url string) parts {
	return parts(class) | parts(schemeEnd)<<4 | parts(domainStart)<<12 | parts(hostEnd)<<23 | parts(entityEnd)<<34 | hashOf(url)<<45
}

// hashOf returns a 19-bit hash of url.
func hashOf(url string) parts {
	const factor = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio
	h := uint64(len(url))
	for ; len(url) >= 8; url = url[8:] {
		h = (h ^ (uint64(url[0]) | uint64(url[1])<<8 | uint64(url[2])<<16 | uint64(url[3])<<24 |
			uint64(url[4])<<32 | uint64(url[5])<<40 | uint64(url[6])<<48 | uint64(url[7])<<56)) * factor
		h ^= h >> 32
	}
	for i := 0; i < len(url); i++ {
		h = (h ^ uint64(url[i])) * factor
	}
	return parts(h >> 45)
}

// Parse parses scheme "://" host [ "/" path ]. It converts the ASCII letters of scheme and host to lower case, replaces
// the scheme hyperty-runtime with runtime, and removes one trailing slash. The path is otherwise kept byte for byte. An
// address has no query or fragment: a path may contain "#" (a child object), but not "?".
func Parse(s string) (Address, error) {
	if s == "" {
		return Address{}, errors.New("address: empty")
	}
	if len(s) > MaxLength {
		return Address{}, errors.New("address: longer than " + strconv.Itoa(MaxLength) + " bytes")
	}
	if !utf8.ValidString(s) {
		return Address{}, malformed(s, "not UTF-8")
	}
	scheme, rest, ok := strings.Cut(s, "://")
	if !ok {
		return Address{}, malformed(s, "no \"://\" after the scheme")
	}
	if !validScheme(scheme) {
		return Address{}, malformed(s, "a scheme is at most 64 letters, digits and \"-\"")
	}
	host := rest
	path := ""
	if i := strings.IndexByte(rest, '/'); i >= 0 {
		host = rest[:i]
		path = rest[i:]
	}
	if host == "" {
		return Address{}, malformed(s, "no host after \"://\"")
	}
	for i := 0; i < len(host); i++ {
		if !hostByte(host[i]) {
			return Address{}, malformed(s, "the host contains "+quote(host[i:i+1]))
		}
	}
	if strings.HasSuffix(host, "@") {
		return Address{}, malformed(s, "no host after the user")
	}
	for i := 0; i < len(path); i++ {
		if c := path[i]; c <= ' ' || c == 0x7f || c == '?' || c == '"' || c == '<' || c == '>' || c == '\\' {
			return Address{}, malformed(s, "the path contains "+quote(path[i:i+1]))
		}
	}
	if strings.Contains(path, "//") {
		return Address{}, malformed(s, "an empty segment in the path")
	}
	path = strings.TrimSuffix(path, "/")
	scheme = lower(scheme)
	host = lower(host)
	if scheme == "hyperty-runtime" {
		scheme = "runtime"
	}
	if scheme == "runtime" && path == "" {
		return Address{}, malformed(s, "a runtime needs an id after the host")
	}
	return build(scheme, host, path), nil
}

// MustParse is like Parse, but panics on an error. It is for addresses that are known to be valid.
func MustParse(s string) Address {
	a, err := Parse(s)
	if err != nil {
		panic(err)
	}
	return a
}

func build(scheme, host, path string) Address {
	entity := len(path)
	if i := strings.IndexByte(strings.TrimPrefix(path, "/"), '/'); i >= 0 {
		entity = i + 1
	}
	hostEnd := len(scheme) + 3 + len(host)
	url := scheme + "://" + host + path
	return Address{
		url, partsOf(classOf(scheme, host, path), len(scheme), hostEnd-len(domainOf(scheme, host)), hostEnd,
			hostEnd+entity, url),
	}
}

// lower converts ASCII letters to lower case. It leaves other letters alone, because their case mapping differs between
// Unicode tables.
func lower(s string) string {
	for i := 0; i < len(s); i++ {
		if c := s[i]; c >= 'A' && c <= 'Z' {
			b := []byte(s)
			for ; i < len(b); i++ {
				if c := b[i]; c >= 'A' && c <= 'Z' {
					b[i] = c + 'a' - 'A'
				}
			}
			return string(b)
		}
	}
	return s
}

func malformed(s, why string) error {
	if len(s) > 80 {
		s = s[:80] + "..."
	}
	return errors.New("address: " + quote(s) + ": " + why)
}

// quote quotes s for an error message, writing every byte that is not printable ASCII as \xNN.
func quote(s string) string {
	const hex = "0123456789abcdef"
	b := []byte{'"'}
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '"' || c == '\\':
			b = append(b, '\\', c)
		case c < ' ' || c > '~':
			b = append(b, '\\', 'x', hex[c>>4], hex[c&15])
		default:
			b = append(b, c)
		}
	}
	return string(append(b, '"'))
}

func validScheme(s string) bool {
	if s == "" || len(s) > 64 || s[0] == '-' {
		return false
	}
	for i := 0; i < len(s); i++ {
		c := s[i]
		if !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c == '-' || c >= '0' && c <= '9') {
			return false
		}
	}
	return true
}

func hostByte(c byte) bool {
	switch {
	case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c >= 0x80:
		return true
	}
	return strings.IndexByte("-@:%._+~#=[]!$&'*", c) >= 0
}

// String returns the canonical form, which is empty for the zero Address.
func (a Address) String() string { return a.url }

// IsZero reports whether a is the zero Address.
func (a Address) IsZero() bool { return a.url == "" }

// Class returns the routing class of a.
func (a Address) Class() Class { return a.parts.class() }

// Hash returns a 19-bit hash that is equal for equal addresses. It is not keyed, so an attacker can find collisions.
func (a Address) Hash() uint32 { return uint32(a.parts >> 45) }

// Scheme returns the part before "://".
func (a Address) Scheme() string { return a.url[:a.parts.schemeEnd()] }

// Host returns the part between "://" and the path, including any port and user.
func (a Address) Host() string {
	if a.IsZero() {
		return ""
	}
	return a.url[a.parts.schemeEnd()+3 : a.parts.hostEnd()]
}

// Path returns the path, which is empty or begins with a slash.
func (a Address) Path() string { return a.url[a.parts.hostEnd():] }

// Domain returns the domain whose node and registry are responsible for a: the host without a user and without a
// leading "msg-node." or "registry.". It is empty for global:// addresses, which belong to the sender's domain.
func (a Address) Domain() string { return a.url[a.parts.domainStart():a.parts.hostEnd()] }

// domainOf returns the domain for a scheme and host. The result is always a suffix of host.
func domainOf(scheme, host string) string {
	if scheme == "global" {
		return ""
	}
	if _, after, ok := strings.Cut(host, "@"); ok {
		host = after
	}
	for _, prefix := range [...]string{"msg-node.", "registry."} {
		if rest, ok := strings.CutPrefix(host, prefix); ok && rest != "" {
			return rest
		}
	}
	return host
}

// Entity returns the address up to and including its first path segment. The result is the address that the registry
// has an entry for, or the runtime that a component belongs to.
func (a Address) Entity() Address {
	if a.parts.entityEnd() == len(a.url) {
		return a
	}
	p := a.parts
	a.url = a.url[:p.entityEnd()]
	a.parts = partsOf(classOf(a.Scheme(), a.Host(), a.Path()), p.schemeEnd(), p.domainStart(), p.hostEnd(),
		p.entityEnd(), a.url)
	return a
}

// IsRuntime reports whether a is a runtime URL itself, and not a component of a runtime.
func (a Address) IsRuntime() bool {
	return a.parts.class() == Runtime && a.parts.entityEnd() == len(a.url)
}

// Within reports whether a is the entity or runtime b, or an address below it.
//
//go:noinline
func (a Address) Within(b Address) bool { return !a.IsZero() && a.Entity() == b }

// ID returns the first path segment.
func (a Address) ID() string {
	return strings.TrimPrefix(a.url[a.parts.hostEnd():a.parts.entityEnd()], "/")
}

// Join returns the address of a component or sub-resource of a. sub has no leading slash, and is not validated.
func (a Address) Join(sub string) Address {
	return build(a.Scheme(), a.Host(), a.Path()+"/"+sub)
}

// Less compares the canonical forms byte by byte. Two runtimes use this order to break ties, such as which of them
// restarts ICE.
func (a Address) Less(b Address) bool { return a.url < b.url }
