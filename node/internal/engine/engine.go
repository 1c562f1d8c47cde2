package engine

import (
	"errors"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
)

// An Engine is a Bus and a Store. Its methods are safe for concurrent use.
type Engine interface {
	Bus
	Store
}

// A Receiver gets the messages for the addresses to which it is subscribed. Receivers are compared with ==, so their
// dynamic type must be comparable.
type Receiver interface {
	// Receive reports whether it accepted the message. It must not block, retain message, or call the engine.
	Receive(message []byte) bool
}

// A Bus delivers each message to the subscribers of exactly its address. There are no wildcards.
type Bus interface {
	// Subscribe adds r to the receivers of an address. Subscribing again has no effect.
	Subscribe(to address.Address, r Receiver) error
	// Unsubscribe removes r from the receivers of an address. It is not an error if r is not subscribed.
	Unsubscribe(to address.Address, r Receiver) error
	// Publish passes message to all receivers of an address, and returns how many accepted it. Messages that one
	// goroutine publishes to one address reach each receiver in that order.
	Publish(to address.Address, message []byte) (taken int, err error)
}

// A Store holds the registry's entries, one for each URL.
type Store interface {
	// Read returns the entry of a URL, or ErrNotFound.
	Read(url address.Address) (Entry, error)
	// Change atomically replaces the entry of a URL with the result of change. A nil argument or result means no entry.
	// change may run more than once if there are concurrent updates, and must not call the Store. If change returns an
	// error, the entry stays as it was and Change returns that error unwrapped.
	Change(url address.Address, change func(current *Entry) (*Entry, error)) error
	// Find returns the entries of a user or of a runtime, ordered by URL.
	Find(by Query) ([]Entry, error)
}

// A Query selects entries for Store.Find. Exactly one field must be set.
type Query struct {
	User    string
	Runtime address.Address
}

// An Entry records which runtime hosts an endpoint or a data object. Copies of an Entry share Extra, so its bytes must
// not be modified.
type Entry struct {
	URL      address.Address
	Runtime  address.Address // hosts the URL and owns the entry
	User     string
	Party    string // the owner, as the messaging rules see it; clients never get it
	Live     bool
	Absent   bool          // the entry is not live only because its runtime lost its socket
	Sessions bool          // the runtime can exchange session frames
	Expires  time.Duration // time to live, counted from Modified
	Created  time.Time
	Modified time.Time
	Extra    []byte // a JSON object with the owner's additional fields
}

// Ends returns the time at which e expires unless it is refreshed.
func (e *Entry) Ends() time.Time { return e.Modified.Add(e.Expires) }

var (
	// ErrNotFound means that a URL has no entry.
	ErrNotFound = errors.New("engine: no such entry")
	// ErrFull means that the Store has reached its limit of entries.
	ErrFull = errors.New("engine: no room for another entry")
)

// Count returns how many entries a runtime has. It uses the Store's Count method if there is one, and Find otherwise.
func Count(s Store, runtime address.Address) (int, error) {
	if counter, ok := s.(interface{ Count(address.Address) int }); ok {
		return counter.Count(runtime), nil
	}
	found, err := s.Find(Query{Runtime: runtime})
	return len(found), err
}
