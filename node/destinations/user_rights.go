package destinations

import "github.com/hyroute/hyroute/runtime/address"

const usersWord = "$users"

// UserTopic returns the topic whose permissions govern what the HTTP API does with a user. No wildcard matches its
// first word, so no permission covers it by accident. The ID is one word, whatever it contains.
func (r *Resolver) UserTopic(id string) address.Destination {
	s := r.Syntax()
	return address.Destination{Routing: address.Multicast, Name: usersWord + string(s.Separator) + EscapeName(id, s)}
}

// AllUsers returns the pattern that matches each UserTopic.
func AllUsers(s address.Syntax) address.Destination {
	return Topic(usersWord + string(s.Separator) + string(s.One))
}
