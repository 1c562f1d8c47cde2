package message

// Operations for requests that use Extended, Delay, Selector or Pull. They have names of their own so that an older
// node refuses them, instead of ignoring fields that it does not know.
const (
	SendExtended    = "send2"
	ConsumeExtended = "consume2"
)

// Extended holds the properties of a message that only SendExtended can set.
type Extended struct {
	Types           []string `json:"types,omitempty"` // JMS type names of Headers, by index; empty means untyped
	MessagePriority *int     `json:"messagePriority,omitempty"`
	MessageID       string   `json:"messageId,omitempty"`
	MessageType     string   `json:"type,omitempty"`
	Timestamp       int64    `json:"timestamp,omitempty"` // Unix ms
	Transit         *Transit `json:"transit,omitempty"`
}

// Used reports whether any field is set.
func (x *Extended) Used() bool {
	return len(x.Types) > 0 || x.MessagePriority != nil || x.MessageID != "" || x.MessageType != "" ||
		x.Timestamp != 0 || x.Transit != nil
}

// Transit holds the message properties that only nodes exchange.
type Transit struct {
	AMQP       []byte `json:"amqp,omitempty"`   // the encoded AMQP sections
	BodyAt     int    `json:"bodyAt,omitempty"` // if positive, the body was cut out of AMQP at this offset
	Persistent bool   `json:"persistent,omitempty"`
	TTL        int64  `json:"ttl,omitempty"`     // in a delivery: ms until the message expires
	Attempt    int    `json:"attempt,omitempty"` // in a delivery: the attempt number, from 1
}

// Pull marks a consume or browse request that a node makes for one of its clients. The messages then include Transit,
// and a consumer gets them only as far as Flow allows.
type Pull struct {
	Exclusive bool `json:"exclusive,omitempty"`
	NoBackoff bool `json:"noBackoff,omitempty"`
	// GroupLimit is how many unsettled messages of one group the consumer may hold.
	GroupLimit int `json:"groupLimit,omitempty"`
}

// Flow settles deliveries of a Pull consumer and sets its credit. It is idempotent.
type Flow struct {
	Accept  []uint64 `json:"accept,omitempty"`
	Return  []uint64 `json:"return,omitempty"`  // after a failed attempt
	Release []uint64 `json:"release,omitempty"` // without an attempt
	Reject  []uint64 `json:"reject,omitempty"`
	Decline []uint64 `json:"decline,omitempty"` // deliveries in Return or Release that this consumer must not get again
	// TooLarge lists the deliveries in Decline that the consumer's protocol or limits cannot carry.
	TooLarge []uint64 `json:"tooLarge,omitempty"`
	// Reasons say why deliveries were returned, rejected or too large.
	Reasons map[uint64]string `json:"reasons,omitempty"`
	// Through is the highest delivery number that may be sent. Numbers count up from the consumer's epoch.
	Through uint64 `json:"through"`
	// Drain gives up the credit that cannot be used at once.
	Drain bool `json:"drain,omitempty"`
	// Close ends the consumer, and releases the deliveries after Through.
	Close bool `json:"close,omitempty"`
}
