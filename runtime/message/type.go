package message

// Type is the operation that a message requests, or Response.
type Type uint8

// The message types. Those up to Event can be sent in a session, where these numbers are the wire format. The others
// are used only between a runtime and its node.
const (
	None Type = iota
	Create
	Read
	Update
	Delete
	Subscribe
	Unsubscribe
	Response
	Forward
	Execute
	Event
	Open
	ReOpen
	Close
	Handshake
	Ping
)

var typeNames = [...]string{
	"", "create", "read", "update", "delete", "subscribe", "unsubscribe", "response", "forward", "execute", "event",
	"open", "re-open", "close", "handshake", "ping",
}

const longestTypeName = len("unsubscribe")

// String returns the type's name in JSON. It is empty for None and for unknown values.
func (t Type) String() string {
	if int(t) < len(typeNames) {
		return typeNames[t]
	}
	return ""
}

// TypeNamed returns the type with the given name, ignoring case, or None if there is none.
func TypeNamed[T string | []byte](name T) Type {
	if len(name) > longestTypeName {
		return None
	}
	var space [longestTypeName]byte
	lower := space[:len(name)]
	for i := range lower {
		c := name[i]
		if c >= 'A' && c <= 'Z' {
			c += 'a' - 'A'
		}
		lower[i] = c
	}
	for t := Create; int(t) < len(typeNames); t++ {
		if string(lower) == typeNames[t] {
			return t
		}
	}
	return None
}
