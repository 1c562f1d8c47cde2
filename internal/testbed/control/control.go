// Package control defines the commands and events that tests exchange with package apidriver.
package control

// Command is the argument of the remote call "command". A "call" is answered by a Posted and a Settled event with the
// call's ID, every other command by a Done event.
type Command struct {
	ID      string `json:"id"`
	Runtime string `json:"runtime"` // the test's handle for one run of a runtime
	// Op is connect, ready, listen, register, unregister, call, consume, unblock, close, leaks or, in Go, consumers.
	// There are also join, leave, accept (streams), fail-tokens and, in JavaScript, provide (a Yjs
	// document), disconnect and edit.
	Op      string  `json:"op"`
	Name    string  `json:"name,omitempty"`  // of the endpoint, destination, gate, room, document or edit
	Count   int     `json:"count,omitempty"` // of the token calls that fail, or the characters of an edit
	Options Options `json:"options,omitzero"`
	Call    Call    `json:"call,omitzero"`
}

// Options configure a runtime.
type Options struct {
	URL    string `json:"url"`
	Name   string `json:"name,omitempty"`
	Key    string `json:"key,omitempty"`    // hashed to make the key's seed
	Trace  string `json:"trace,omitempty"`  // file that the core's trace is appended to
	Store  string `json:"store,omitempty"`  // Go only
	Direct bool   `json:"direct,omitempty"` // Go only

	Token           string `json:"token,omitempty"`           // returned by a token function
	FailedTokens    int    `json:"failedTokens,omitempty"`    // its first calls that fail
	FailedDownloads int    `json:"failedDownloads,omitempty"` // JavaScript: the first downloads of the module
	DirectLimit     int    `json:"directLimit,omitempty"`     // in rooms
	ThrowSeed       int    `json:"throwSeed,omitempty"`       // JavaScript: unless it is 0, callbacks throw now and then
}

// Call is one use of a sending API. The driver overwrites the value as soon as the API returns.
type Call struct {
	ID       string            `json:"id"`
	Kind     string            `json:"kind"`           // send, request, publish (to a queue or topic URI), room or stream
	From     string            `json:"from,omitempty"` // address of a registered endpoint; default: the runtime's
	To       string            `json:"to"`             // in a room: a member's ID, or empty for all
	Form     string            `json:"form,omitempty"` // text (the default), bytes or json
	Body     string            `json:"body"`
	Repeat   int               `json:"repeat,omitempty"`   // send Body this many times over
	Deadline float64           `json:"deadline,omitempty"` // ms; also the response timeout of a request
	Lane     string            `json:"lane,omitempty"`
	Type     string            `json:"type,omitempty"`
	TTL      float64           `json:"ttl,omitempty"` // ms
	Headers  map[string]string `json:"headers,omitempty"`
}

// Script is a message body that tells the listener what to do, in the order of the fields. With or without a script,
// a listener replies to a request with the value it received, and waits for that reply's outcome.
type Script struct {
	ID      string `json:"id"`
	Gate    string `json:"gate,omitempty"`  // wait for "unblock" with this name
	Sleep   int    `json:"sleep,omitempty"` // ms
	Nested  *Call  `json:"nested,omitempty"`
	Silent  bool   `json:"silent,omitempty"` // do not reply
	Status  uint64 `json:"status,omitempty"` // of the reply; default 200
	Throw   bool   `json:"throw,omitempty"`  // JavaScript listeners throw; consumers fail the first delivery
	Padding string `json:"padding,omitempty"`
}

// The kinds of events.
const (
	Done     = "done"
	Posted   = "posted"
	Settled  = "settled"
	Late     = "late"     // a call outlived its deadline and the grace period
	Received = "received" // a listener or consumer was called
	Handled  = "handled"  // the listener finished
	Restored = "restored" // a message from the store settled
	Reset    = "reset"
	Gap      = "gap"
	Warning  = "warning"
	Dialled  = "dialled" // Go only: an attempt at a direct connection with Peer has begun

	// In the events of a room, To is the ID of the own membership, and From that of the other one.
	Members     = "members" // the list has changed
	Joined      = "joined"
	Left        = "left" // Code is the reason
	RoomMessage = "room-message"
	RoomGap     = "room-gap"
	RoomClosed  = "room-closed"

	Accepted    = "accepted"     // a stream, whose name is the ID
	StreamEnded = "stream-ended" // Body is the SHA-256 of what was read

	Provider = "provider" // the state of the Yjs provider has changed; Members are the names in its awareness
	Edited   = "edited"   // the document has got an edit; Count is its length
)

// Event is what a driver emits.
type Event struct {
	Runtime     string            `json:"runtime"`
	Kind        string            `json:"kind"`
	ID          string            `json:"id,omitempty"` // of the command, call or script
	From        string            `json:"from,omitempty"`
	To          string            `json:"to,omitempty"`
	Peer        string            `json:"peer,omitempty"` // a runtime URL
	Path        string            `json:"path,omitempty"`
	Type        string            `json:"type,omitempty"`
	Form        string            `json:"form,omitempty"` // of a consumed message: its content type
	Body        string            `json:"body,omitempty"` // of the message or the response
	Status      uint64            `json:"status,omitempty"`
	Headers     map[string]string `json:"headers,omitempty"`
	Redelivered bool              `json:"redelivered,omitempty"`
	Outcome     string            `json:"outcome,omitempty"` // delivered, taken or rejected
	Code        string            `json:"code,omitempty"`
	Maybe       bool              `json:"maybe,omitempty"`
	Error       string            `json:"error,omitempty"`
	Members     []string          `json:"members,omitempty"` // the others, also when a room message was posted
	Count       int               `json:"count,omitempty"`
	Synced      bool              `json:"synced,omitempty"`
	Unsynced    bool              `json:"unsynced,omitempty"` // the provider has unsynced changes
}
