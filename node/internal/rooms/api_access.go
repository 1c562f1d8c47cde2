package rooms

import (
	"fmt"
	"strings"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

// admitAPICall checks the room name, the API client's permission (by calling may), and its rate limit.
func admitAPICall(login *auth.Login, name string, size int, may func(*auth.Login, string) error) error {
	if err := login.MayUseDestinations(); err != nil {
		return err
	}
	if err := roomwire.CheckName(name); err != nil {
		return &refusal{400, "bad-name", err.Error()}
	}
	if err := may(login, name); err != nil {
		return err
	}
	return login.Allow(size)
}

// mayRead returns an error unless the login could join the room, at least as a read-only member.
func (g *gate) mayRead(login *auth.Login, name string) error {
	_, err := g.access(login, name)
	return err
}

// A Filter selects the rooms of a listing.
type Filter struct {
	prefix  string // a prefix of every name that matches
	Matches func(room string) bool
	Warning string // why the client's permissions can never fill the listing, or empty
}

// AdmitListing checks that an API client may list rooms, and returns the filter for its pattern. An empty pattern
// matches all rooms.
func (s *Service) AdmitListing(login *auth.Login, pattern string) (f Filter, err error) {
	if err := login.MayUseDestinations(); err != nil {
		return f, err
	}
	syntax := s.gate.resolver.Syntax()
	if pattern == "" {
		pattern = string(syntax.Any)
	} else if pattern, err = s.gate.resolver.ReadPattern(pattern); err != nil {
		return f, &refusal{400, "bad-name", "match: " + err.Error()}
	}
	f.prefix = pattern
	if i := strings.IndexAny(pattern, string([]byte{syntax.One, syntax.Any})); i >= 0 {
		f.prefix = pattern[:max(i-1, 0)] // a.# also matches a
	}
	topics := roomwire.Topic(syntax, pattern) // as in permissions, where a wildcard also matches a name with $
	f.Matches = func(room string) bool { return syntax.Match(topics, roomwire.Topic(syntax, room)) }
	f.Warning = s.gate.whyNoRooms(login.User(), destinations.Topic(topics))
	return f, login.Allow(len(pattern))
}

func (g *gate) whyNoRooms(user *destinations.User, topics address.Destination) string {
	allows := func(use destinations.Use) bool { return user.AllowsAny(use, topics, g.resolver.Syntax()) }
	if allows(destinations.Observe) || allows(destinations.Send) && allows(destinations.Consume) {
		return ""
	}
	const format = "user %q needs the permissions send and consume, or observe, on a topic within %s"
	return fmt.Sprintf(format, user.ID(), topics.Name)
}
