package httpapi

import (
	"fmt"

	"github.com/hyroute/hyroute/node/destinations"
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
func whyNoUsers(resolver *destinations.Resolver, c *call, use destinations.Use) string {
	syntax := resolver.Syntax()
	user := c.caller.login.User()
	all := destinations.AllUsers(syntax)
	if user == nil && !resolver.Allows(nil, use, all) {
		return fmt.Sprintf("anonymous callers have the permission %s only on a local node", use)
	}
	if user.AllowsAny(use, all, syntax) {
		return ""
	}
	const format = "user %q needs the permission %s on the topic %s or on that of one user, which the pattern %c does " +
		"not match%s"
	return fmt.Sprintf(format, user.ID(), use, all.Name, syntax.Any, rightsHint(user, syntax))
}

// visibleUsers returns whose connections or usage a call lists.
func (s *Service) visibleUsers(c *call) (visible func(user string) bool, refusal *response) {
	if c.query.Has("user") {
		c.name = c.query.Get("user")
		return func(user string) bool { return user == c.name }, s.authorizeUser(c, destinations.Manage)
	}
	login := c.caller.login
	allUsers := destinations.AllUsers(s.options.Queues.Resolver.Syntax())
	if why := whyNoUsers(s.options.Queues.Resolver, c, destinations.Manage); why != "" {
		login.ReportRefusal(allUsers.Name, string(destinations.Manage))
		return nil, failure(403, "refused", "forbidden", "%s", why)
	}
	return func(user string) bool { return manages(s.options.Queues.Resolver, login.User(), user) }, nil
}

// manages reports whether a viewer may see a user's details. Anonymous clients need the permission for all users.
func manages(resolver *destinations.Resolver, viewer *destinations.User, user string) bool {
	if resolver.Allows(viewer, destinations.Manage, destinations.AllUsers(resolver.Syntax())) {
		return true
	}
	return user != "" && resolver.Allows(viewer, destinations.Manage, resolver.UserTopic(user))
}

// withWarning adds to a listing why the caller's permissions can never fill it, unless that is empty.
func withWarning(body map[string]any, warning string) map[string]any {
	if warning != "" {
		body["warning"] = warning
	}
	return body
}
