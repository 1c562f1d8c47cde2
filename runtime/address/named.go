package address

import "strings"

// wildcard is the suffix of an address that matches every address below its prefix.
const wildcard = "/*"

// IsWildcard reports whether a is a path below an entity or runtime that ends in "/*". A listener at such an address
// receives the messages to all addresses below the prefix.
func (a Address) IsWildcard() bool {
	return a.parts.entityEnd() < len(a.url) && strings.HasSuffix(a.url, wildcard)
}

// Wildcard returns the nearest wildcard address above a: x/a/* for x/a/b, and x/* for x/a/*. It returns the zero
// Address if there is none.
func (a Address) Wildcard() Address {
	end := a.parts.entityEnd()
	below := strings.TrimSuffix(a.url[end:], wildcard)
	if below == "" {
		return Address{}
	}
	return build(a.Scheme(), a.Host(), a.url[a.parts.hostEnd():end]+below[:strings.LastIndexByte(below, '/')]+wildcard)
}

// KnownAs returns the address under which other runtimes know a listener at a: a itself if it is a publish address, and
// otherwise the entity or runtime that a belongs to.
func (a Address) KnownAs() Address {
	if a.Class() == Publish {
		return a
	}
	return a.Entity()
}

// IsRuntimeID reports whether s has the form of a runtime ID, which is a key's fingerprint in 32 characters of
// lower-case base32 (docs/internals/protocol.md, Identity).
func IsRuntimeID(s string) bool {
	if len(s) != 32 {
		return false
	}
	for i := range len(s) {
		if c := s[i]; (c < 'a' || c > 'z') && (c < '2' || c > '7') {
			return false
		}
	}
	return true
}

// Namesake returns the runtime that has the same host and ID as the entity a. It returns the zero Address if a is not
// an entity, or if its ID does not have the form of a runtime ID.
func (a Address) Namesake() Address {
	if a.Class() != Entity || !IsRuntimeID(a.ID()) {
		return Address{}
	}
	return build("runtime", a.Host(), "/"+a.ID())
}
