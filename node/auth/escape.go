package auth

import (
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

// EscapePattern returns any ID as one literal word of a right's pattern, as in "$users." + EscapePattern(id). For a
// node with another separator or other wildcards, use [destinations.EscapePattern].
func EscapePattern(id string) string { return destinations.EscapePattern(id, address.DefaultSyntax) }

// EscapeName returns the word of a room's, queue's or topic's name that EscapePattern(id) matches.
func EscapeName(id string) string { return destinations.EscapeName(id, address.DefaultSyntax) }
