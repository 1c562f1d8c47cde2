package address

import "strings"

// Routing is the routing type of a destination: how its messages are distributed.
type Routing uint8

// The routing types. A queue and a topic with the same name are different destinations.
const (
	Unrouted  Routing = iota // not specified
	Anycast                  // each message goes to one consumer: a queue
	Multicast                // each message goes to all subscriptions: a topic
)

var routingNames = [...]string{"", "anycast", "multicast"}

func (r Routing) String() string { return routingNames[r] }

// Other returns Anycast for Multicast, and Multicast for Anycast.
func (r Routing) Other() Routing { return Anycast + Multicast - r }

// A Destination is a queue or topic on a node, independent of how a client's protocol spells it. It is a comparable
// value.
type Destination struct {
	Host       string // the hosting node, in lower case; empty for the local node
	Routing    Routing
	Name       string // canonical form: words joined by the separator
	Queue      string // the QUEUE of ADDRESS::QUEUE; empty for all queues of the address
	Temporary  bool   // deleted when the connection that created it ends
	Parameters string // in URI query form, sorted by key
}

// Scheme returns the URI scheme of d, without the colon.
func (d Destination) Scheme() string {
	scheme := "topic"
	if d.Routing == Anycast {
		scheme = "queue"
	}
	if d.Temporary {
		return "temp-" + scheme
	}
	return scheme
}

// String returns the fully qualified name, such as queue:///orders, which means the same in every protocol that accepts
// URIs. Parsing the result returns d.
func (d Destination) String() string {
	b := []byte(d.Scheme() + "://" + d.Host + "/")
	b = appendEncoded(b, d.Name, "")
	if d.Queue != "" {
		b = appendEncoded(append(b, "::"...), d.Queue, "")
	}
	if d.Parameters != "" {
		b = append(append(b, '?'), d.Parameters...)
	}
	return string(b)
}

// appendEncoded appends a URI path. It percent-encodes every byte that a parser could misread, and every byte in also.
func appendEncoded(b []byte, path, also string) []byte {
	const digits = "0123456789ABCDEF"
	for i := 0; i < len(path); i++ {
		c := path[i]
		double := c == ':' && (i > 0 && path[i-1] == ':' || i+1 < len(path) && path[i+1] == ':')
		if c <= ' ' || c > '~' || double || strings.IndexByte(`%?"<>\^{|}`+"`"+also, c) >= 0 {
			b = append(b, '%', digits[c>>4], digits[c&15])
		} else {
			b = append(b, c)
		}
	}
	return b
}

// The codes of a DestinationError.
const (
	MalformedName      = "MALFORMED"
	TypeConflict       = "TYPE_CONFLICT"
	AmbiguousName      = "AMBIGUOUS"
	WrongType          = "WRONG_TYPE"
	NoAutoCreate       = "NO_AUTOCREATE"
	NotAuthorized      = "NOT_AUTHORIZED"
	DestinationMissing = "NOT_FOUND"
	UnknownHost        = "UNKNOWN_HOST"
	UnsupportedName    = "UNSUPPORTED"
)

// DestinationError says why a destination cannot be used. Clients may rely on its Kind, such as MALFORMED(empty-name).
type DestinationError struct {
	Code   string
	Detail string
}

// Kind returns the code, followed by any detail in parentheses.
func (e *DestinationError) Kind() string {
	if e.Detail == "" {
		return e.Code
	}
	return e.Code + "(" + e.Detail + ")"
}

// Denied reports whether the cause is a missing permission.
func (e *DestinationError) Denied() bool {
	return e.Code == NotAuthorized || e.Code == NoAutoCreate && strings.Contains(e.Detail, "permission")
}

// Missing reports whether the name is valid but the destination or its host does not exist.
func (e *DestinationError) Missing() bool {
	return e.Code == DestinationMissing || e.Code == NoAutoCreate || e.Code == UnknownHost
}

func (e *DestinationError) Error() string {
	if why := reasons[e.Detail]; why != "" {
		return e.Kind() + ": " + why
	}
	if e.Code == NoAutoCreate && e.Denied() {
		return e.Kind() + ": " + explanations[e.Code] + "; the user lacks the permission createAddress"
	}
	if why := explanations[e.Code]; why != "" {
		return e.Kind() + ": " + why
	}
	return e.Kind()
}

var reasons = map[string]string{
	"empty-name":           "the name is empty",
	"too-long":             "the name is longer than names.maxNameBytes",
	"control-char":         "the name contains a control character",
	"invalid-utf8":         "the name is not valid UTF-8",
	"bad-escape":           "the name contains an invalid backslash escape",
	"bad-percent":          "a percent sign must be followed by two hexadecimal digits",
	"bad-host":             "invalid host; if the slash is part of the name, write queue:///a/b",
	"userinfo":             "a user name before the host is not allowed",
	"bad-fqqn":             "expected ADDRESS::QUEUE, with one :: and a name on each side",
	"bad-share":            "expected $share/GROUP/FILTER, with a group that has no wildcards",
	"share-in-name":        "cannot publish to a $share/ name",
	"bad-wildcard":         "a wildcard must be a whole level, and # must be the last level",
	"wildcard-in-name":     "cannot send to a name with wildcards",
	"wildcard-with-fqqn":   "wildcards cannot be combined with ::QUEUE",
	"bad-type":             "the type must be anycast or multicast",
	"unknown-parameter":    "unknown parameter or invalid parameter value",
	"duplicate-parameter":  "a parameter appears twice",
	"wildcard-anycast":     "wildcards match topics only; write topic:///news.* or /topic/news.*",
	"wildcard-position":    "the > wildcard must be the last word",
	"non-destructive":      "non-destructive queues are not supported; use a retained message or browse the queue",
	"elsewhere":            "this operation is not forwarded to a peer node; connect to that node",
	"named-subscription":   "a durable or shared subscription needs a permanent topic on this node",
	"selector":             "message selectors are not supported",
	"reserved":             "names under $SYS are reserved for the node",
	"dynamic-with-address": "a dynamic address is named by the node, so the request must not name it",
}

var explanations = map[string]string{
	TypeConflict:       "the name and the requested type disagree on queue or topic",
	AmbiguousName:      "both a queue and a topic have this name; write queue:///name or topic:///name",
	WrongType:          "the destination exists with the other routing type",
	NoAutoCreate:       "the destination does not exist, and creating it is not allowed",
	NotAuthorized:      "the user lacks this permission for the destination",
	DestinationMissing: "the destination does not exist",
	UnknownHost:        "no peer node has this name; if the slash is part of the name, write queue:///a/b",
	UnsupportedName:    "this feature is not supported",
}

func malformedName(detail string) error { return &DestinationError{MalformedName, detail} }
