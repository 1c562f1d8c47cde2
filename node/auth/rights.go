package auth

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/node/destinations"
)

// right is an entry of the rights claim, as Token writes it.
type right struct {
	Pattern       string `json:"pattern"`
	Type          string `json:"type,omitempty"`
	Send          bool   `json:"send,omitempty"`
	Consume       bool   `json:"consume,omitempty"`
	Browse        bool   `json:"browse,omitempty"`
	CreateAddress bool   `json:"createAddress,omitempty"`
	Manage        bool   `json:"manage,omitempty"`
	Observe       bool   `json:"observe,omitempty"`
	Append        bool   `json:"append,omitempty"`
}

var errRights = errors.New(
	"rights must be a list of {pattern, type, send, consume, browse, createAddress, manage, observe, append}")

// parseRights parses the rights claim. It refuses unknown keys, because a misspelt "type" would grant more than
// intended. Keys match in any letter case, as some languages capitalize struct fields. Two spellings of one key are
// refused.
func parseRights(claim json.RawMessage) ([]destinations.Right, error) {
	var entries []object
	if json.Unmarshal(claim, &entries) != nil {
		return nil, errRights
	}
	rights := make([]destinations.Right, len(entries))
	for i, entry := range entries {
		r := &rights[i]
		unread := map[string]any{"pattern": &r.Pattern, "type": &r.Type, "send": &r.Send, "consume": &r.Consume,
			"browse": &r.Browse, "createaddress": &r.CreateAddress, "manage": &r.Manage, "observe": &r.Observe,
			"append": &r.Append}
		for name, value := range entry {
			name = strings.ToLower(name)
			if unread[name] == nil || json.Unmarshal(value, unread[name]) != nil {
				return nil, errRights
			}
			delete(unread, name)
		}
	}
	if err := checkRights(rights); err != nil {
		return nil, err
	}
	return rights, nil
}

// resemblesRights reports whether a claim that does not parse has a key that is typical of a right. Such a claim is a
// mistake, and the token is refused. Otherwise the issuer uses the claim's name for something else, and it is ignored.
func resemblesRights(claim json.RawMessage) bool {
	var entries []json.RawMessage
	if json.Unmarshal(claim, &entries) != nil {
		entries = []json.RawMessage{claim}
	}
	for _, entry := range entries {
		var members object
		_ = json.Unmarshal(entry, &members)
		for name := range members {
			if slices.Contains([]string{"pattern", "consume", "createaddress"}, strings.ToLower(name)) {
				return true
			}
		}
	}
	return false
}

func checkRights(rights []destinations.Right) error {
	for _, r := range rights {
		if r.Pattern == "" || r.Pattern[0] == '/' || strings.Contains(r.Pattern, "://") {
			return fmt.Errorf(`rights: pattern %q must be a bare name such as orders.#; write a slash in an ID as \/`,
				r.Pattern)
		}
		if !slices.Contains([]string{"", "anycast", "multicast"}, strings.ToLower(r.Type)) {
			return fmt.Errorf("rights: type must be anycast or multicast, got %q", r.Type)
		}
	}
	return nil
}
