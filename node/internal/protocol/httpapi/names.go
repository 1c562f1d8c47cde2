package httpapi

import (
	"regexp"
	"strings"

	"github.com/hyroute/hyroute/node/destinations"
)

// Many proxies and URL libraries merge the slashes of a path, which turns queue:///orders into queue:/orders. These
// patterns detect that. They match the escaped path, so that %2F can still name a queue whose name really looks so.
var (
	mergedAddress     = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9-]*(:|%3[Aa])/[^/]`)
	mergedDestination = regexp.MustCompile(`(?i)^((temp-)?(queue|topic)|subscription)(:|%3A)/[^/]`)
)

// restoreAddress returns the address that the caller wrote before slashes were merged. escaped and name are the path
// parameter before and after unescaping.
func restoreAddress(escaped, name string) string {
	if !mergedAddress.MatchString(escaped) {
		return name
	}
	return strings.Replace(name, ":/", "://", 1)
}

// restoreDestination is restoreAddress for a queue or topic. queue:/a/b was queue://a/b if a is this node or a peer,
// and otherwise queue:///a/b.
func restoreDestination(escaped, name string, r *destinations.Resolver) string {
	if !mergedDestination.MatchString(escaped) {
		return name
	}
	withHost := strings.Replace(name, ":/", "://", 1)
	if path, _, _ := strings.Cut(name, "?"); strings.Count(path, "/") > 1 {
		d, err := r.Read(destinations.Native, withHost) // Read strips this node's own host names
		if _, peer := r.Peers()[d.Host]; err == nil && (peer || d.Host == "") {
			return withHost
		}
	}
	return strings.Replace(name, ":/", ":///", 1)
}

// These match an escaped path parameter.
var (
	escapedSyntax = regexp.MustCompile(`(?i)%3F|%3A(:|%3A)|:%3A`)
	writtenURI    = regexp.MustCompile(`(?i)^(temp-)?(queue|topic):/`)
	encodedURI    = regexp.MustCompile(`(?i)^((temp-)?(queue|topic)|subscription)(:|%3A)(/|%2F)`)
)

// keepEscapes returns a full name in which an escaped ? or :: is still escaped, and so is part of the name. A full name
// that was escaped as a whole has its own escapes below those, and is only decoded.
func keepEscapes(escaped, name, kind string) string {
	switch {
	case !escapedSyntax.MatchString(escaped):
		return name
	case writtenURI.MatchString(escaped):
		return escaped
	case encodedURI.MatchString(escaped):
		return name
	}
	return kind + ":///" + escaped
}

// restoreNames undoes the merging of slashes in the call's full names, and the decoding of what only looks like syntax.
func (c *call) restoreNames(r *destinations.Resolver) {
	switch _, last, _ := strings.Cut(c.route.pattern, "{"); {
	case last == "name}":
		kind := "queue"
		if c.route.pattern == "topics/{name}" {
			kind = "topic"
		}
		c.name = restoreDestination(c.escaped[0], keepEscapes(c.escaped[0], c.name, kind), r)
	case last == "address}":
		c.name = restoreAddress(c.escaped[0], c.name)
	default:
		c.member = restoreAddress(c.escaped[1], c.member)
	}
}
