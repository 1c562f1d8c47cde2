package httpapi

import (
	"encoding/base64"
	"fmt"
	"slices"

	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/message"
)

// admitListing checks that the caller has logged in, and counts the call against its rate limit.
func admitListing(c *call) *response {
	login := c.caller.login
	err := login.MayUseDestinations()
	if err == nil {
		err = login.Allow(0)
	}
	if err != nil {
		return admissionFailure(err)
	}
	return nil
}

// whyNoUsers explains why the caller has a permission for no user at all. It is empty if there can be one.
func (s *Service) whyNoUsers(c *call, use destinations.Use) string {
	syntax := s.options.Queues.Resolver.Syntax()
	user := c.caller.login.User()
	all := destinations.AllUsers(syntax)
	if user.AllowsAny(use, all, syntax) {
		return ""
	}
	const format = "user %q needs the permission %s on the topic %s or on that of one user, which the pattern %c does " +
		"not match%s"
	return fmt.Sprintf(format, user.ID(), use, all.Name, syntax.Any, rightsHint(user, syntax))
}

func (s *Service) listConnections(c *call) *response {
	if refusal := admitListing(c); refusal != nil {
		return refusal
	}
	visible, refusal := s.visibleUsers(c)
	if refusal != nil {
		return refusal
	}
	return jsonResponse(s.options.Connections.List(s.ctx, visible, c.query.Get("after"), c.limit))
}

// visibleUsers returns whose connections a call lists. Anonymous clients need the permission for all users.
func (s *Service) visibleUsers(c *call) (visible func(user string) bool, refusal *response) {
	if c.query.Has("user") {
		c.name = c.query.Get("user")
		return func(user string) bool { return user == c.name }, s.authorizeUser(c, destinations.Manage)
	}
	resolver := s.options.Queues.Resolver
	login := c.caller.login
	allUsers := destinations.AllUsers(resolver.Syntax())
	if why := s.whyNoUsers(c, destinations.Manage); why != "" {
		login.ReportRefusal(allUsers.Name, string(destinations.Manage))
		return nil, failure(403, "refused", "forbidden", "%s", why)
	}
	all := resolver.Allows(login.User(), destinations.Manage, allUsers)
	return func(user string) bool {
		return all || user != "" && resolver.Allows(login.User(), destinations.Manage, resolver.UserTopic(user))
	}, nil
}

func (s *Service) listQueues(c *call) *response {
	if refusal := admitListing(c); refusal != nil {
		return refusal
	}
	after, err := base64.RawURLEncoding.DecodeString(c.query.Get("after"))
	if err != nil {
		return failure(400, "bad-address", "bad-name", "the option after must be the next of an earlier answer")
	}
	pattern := c.query.Get("match")
	answer, waiting, err := s.options.Queues.ListAs(c.caller.login, pattern, message.Page{After: after, Limit: c.limit})
	if err != nil {
		return failure(400, "bad-address", "bad-name", "match: %v", err)
	}
	rows := append([]message.DestinationState{}, answer.List...)
	body := map[string]any{"queues": rows, "total": answer.Count, "waiting": waiting}
	if answer.Next != nil {
		body["next"] = base64.RawURLEncoding.EncodeToString(answer.Next)
	}
	return jsonResponse(withWarning(body, s.whyNoQueues(c, pattern)))
}

// whyNoQueues explains why the caller may browse nothing that a valid pattern matches. It is empty if the caller may.
func (s *Service) whyNoQueues(c *call, pattern string) string {
	user := c.caller.login.User()
	if mayBrowseAny(s.options.Queues.Resolver, user, pattern) {
		return ""
	}
	return fmt.Sprintf("user %q has the permission browse for no such queue or topic", user.ID())
}

// mayBrowseAny reports whether a user may browse anything that a valid pattern matches.
func mayBrowseAny(resolver *destinations.Resolver, user *destinations.User, pattern string) bool {
	if pattern == "" {
		browses := func(right destinations.Right) bool { return right.Browse || right.Consume }
		return user == nil || slices.ContainsFunc(user.Rights, browses)
	}
	wanted, _ := resolver.Read(destinations.Native, pattern)
	return user.AllowsAny(destinations.Browse, wanted.Destination, resolver.Syntax())
}

// withWarning adds to a listing why the caller's permissions can never fill it, unless that is empty.
func withWarning(body map[string]any, warning string) map[string]any {
	if warning != "" {
		body["warning"] = warning
	}
	return body
}
