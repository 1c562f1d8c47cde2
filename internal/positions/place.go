package positions

import "github.com/hyroute/hyroute/runtime/message"

// Elsewhere is the reason with which a node's topic service sends a subscriber to the queue owner.
const Elsewhere = "elsewhere"

// A Place is where a subscription can continue.
type Place struct {
	History uint64 `json:"history"`           // identifies the series of positions
	After   uint64 `json:"after"`             // the client needs no message up to this position
	Handled Ranges `json:"handled,omitempty"` // nor these later ones
	Ticket  []byte `json:"ticket,omitempty"`  // proves that it may read the later ones
}

// A Request has the fields of a consume request that concern positions.
type Request struct {
	Positions bool   `json:"positions,omitempty"` // the client reads positions and places in its feed
	Ranges    bool   `json:"ranges,omitempty"`    // it reads and sends Place.Handled
	Place     *Place `json:"place,omitempty"`
	// Moves counts how often the client has turned to another node's service. A node's consumer from an earlier visit
	// is out of date.
	Moves uint64 `json:"moves,omitempty"`
}

// AddTo puts the place into the answer to a consume request.
func (p Place) AddTo(answer *message.DestinationAnswer) {
	answer.Position = []uint64{p.History, p.After}
	answer.Next = p.Ticket
}

// placeIn undoes AddTo.
func placeIn(answer *message.DestinationAnswer) (p Place, found bool) {
	if len(answer.Position) != 2 {
		return p, false
	}
	return Place{History: answer.Position[0], After: answer.Position[1], Ticket: answer.Next}, true
}
