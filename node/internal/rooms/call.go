package rooms

import (
	"errors"
	"time"
)

// Operations of a call.
const (
	doTakeOver = "take-over"
	doAdopt    = "adopt"
	doHandOver = "hand-over"

	doMembers   = "members"
	doRemove    = "remove"
	doBroadcast = "broadcast"
	doHasSecret = "has-secret"
	doList      = "list"

	doJoin = "join"
)

var errNoReply = &refusal{503, "unavailable", "the room's node has not answered"}

// A call is a request from the queue owner to the service that has a room or partition.
type call struct {
	Do      string        `json:"do"`
	Timeout time.Duration `json:"timeout,omitzero"`

	// These fields are set in calls of the coordinator.
	Coordinator string          `json:"coordinator,omitzero"`
	Term        string          `json:"term,omitzero"`
	Secret      []byte          `json:"secret,omitzero"` // the HMAC key of tickets
	Partitions  partitionSet    `json:"partitions,omitzero"`
	Handoffs    map[int]handoff `json:"handoffs,omitzero"`

	// These fields are set in calls for an API client, whose permissions the queue owner has checked.
	Room   string `json:"room,omitzero"`   // for doList, the name after which the list begins
	Member string `json:"member,omitzero"` // the member to remove, or the API client's own ID
	User   string `json:"user,omitzero"`
	Info   string `json:"info,omitzero"`
	Body   []byte `json:"body,omitzero"`

	// For doJoin, Member is the sender and Body its request. These fields are those of the redirect.
	Service string `json:"service,omitzero"`
	Ticket  string `json:"ticket,omitzero"`
}

// A result answers a call.
type result struct {
	Failure    *failure        `json:"failure,omitzero"`
	Partitions partitionSet    `json:"partitions,omitzero"`
	Handoffs   map[int]handoff `json:"handoffs,omitzero"`
	Members    []ListedMember  `json:"members,omitzero"`
	Rooms      []ListedRoom    `json:"rooms,omitzero"`
	Count      int             `json:"count,omitzero"`
	Incomplete bool            `json:"incomplete,omitzero"`
	HasSecret  bool            `json:"hasSecret,omitzero"`
}

// A failure is an error in the form in which it is sent to another node.
type failure struct {
	Status      uint64 `json:"status"`
	Reason      string `json:"reason"`
	Text        string `json:"text"`
	Unconfirmed bool   `json:"unconfirmed,omitzero"`
}

func failureOf(err error) *failure {
	if err == nil {
		return nil
	}
	status, reason := classify(err)
	return &failure{status, reason, err.Error(), errors.Is(err, ErrUnconfirmed)}
}

func (f *failure) err() error {
	switch {
	case f == nil:
		return nil
	case f.Unconfirmed:
		return ErrUnconfirmed
	}
	return &refusal{f.Status, f.Reason, f.Text}
}
