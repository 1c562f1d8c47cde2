package httpapi

import (
	"net/http"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// maxMessage is the largest message that a session carries, minus space for its headers.
const maxMessage = 16<<20 - 1<<10

const (
	askPattern    = "queue-requests/{name}"
	logPattern    = "logs/{room}"
	logoutPattern = "users/{user}/logout"
	renewPattern  = "users/{user}/renew"
	batchPattern  = "batch"
)

// A route is one operation. openapi.json describes each.
type route struct {
	method  string
	pattern string // below Prefix; a parameter can have slashes, because a proxy may have decoded them
	options []string
	maxBody int // 0 if the route takes no body
	// atomic means that the operation stores its Idempotency-Key together with its effect.
	atomic bool
	serve  func(*Service, *call) *response
}

var (
	paged      = []string{"after", "limit"}
	byPattern  = []string{"match", "contains", "sort", "after", "limit"}
	byUser     = []string{"user", "contains", "sort", "after", "limit"}
	waiting    = []string{"timeout"}
	reading    = []string{"after", "limit", "last", "wait", "before"}
	appending  = []string{"writer", "number", "timeout", "trim"}
	asking     = []string{"timeout", "ttl", "delay", "priority", "group", "lastValue", "messageId", "type", "header"}
	properties = []string{
		"ttl", "delay", "priority", "group", "lastValue", "retain", "replyTo",
		"correlationId", "messageId", "type", "header",
	}
)

var routes = []route{
	{http.MethodPost, "topics/{name}", properties, maxMessage, true, await((*Service).publish)},
	{http.MethodPost, "queues/{name}", properties, maxMessage, true, await((*Service).enqueue)},
	{http.MethodPost, askPattern, asking, maxMessage, false, (*Service).askQueue},
	{http.MethodPost, "send/{address}", waiting, maxMessage, false, await((*Service).send)},
	{http.MethodPost, "request/{address}", waiting, maxMessage, false, (*Service).request},
	{http.MethodPost, "rooms/{room}/broadcast", waiting, roomwire.MaxMessage, false, await((*Service).broadcast)},
	{http.MethodGet, "rooms/{room}/members", nil, 0, false, (*Service).members},
	{http.MethodDelete, "rooms/{room}/members/{member}", nil, 0, false, (*Service).remove},
	{http.MethodPost, batchPattern, waiting, maxMessage, false, (*Service).batch},
	{http.MethodGet, "rooms", byPattern, 0, false, (*Service).listRooms},
	{http.MethodGet, "logs", byPattern, 0, false, (*Service).listLogs},
	{http.MethodGet, logPattern, reading, 0, false, (*Service).readLog},
	{http.MethodPost, logPattern, appending, roomwire.MaxLogEntry, false, await((*Service).appendToLog)},
	{http.MethodDelete, logPattern, []string{"permanent"}, 0, false, (*Service).deleteLog},
	{http.MethodDelete, "log-entries/{room}", []string{"id", "user"}, 0, false, (*Service).eraseEntries},
	{http.MethodGet, "queues", byPattern, 0, false, (*Service).listQueues},
	{http.MethodGet, "queues/{name}", nil, 0, false, (*Service).inspectQueue},
	{http.MethodGet, "queue-messages/{name}", paged, 0, false, (*Service).listWaiting},
	{http.MethodGet, "dead-letters/{name}", paged, 0, false, (*Service).listDeadLetters},
	{http.MethodGet, "usage", byUser, 0, false, (*Service).listUsage},
	{http.MethodGet, "connections", byUser, 0, false, (*Service).listConnections},
	{http.MethodGet, "objects", []string{"user", "contains", "after", "limit"}, 0, false, (*Service).listObjects},
	{http.MethodDelete, "objects/{object}", nil, 0, false, (*Service).removeObject},
	{http.MethodGet, "users", paged, 0, false, (*Service).listUsers},
	{http.MethodPost, "users/{user}/send", waiting, maxMessage, false, await((*Service).sendToUser)},
	{http.MethodPost, logoutPattern, nil, 0, false, (*Service).logOut},
	{http.MethodPost, renewPattern, nil, 0, false, (*Service).renewTokens},
	{method: http.MethodGet, pattern: "openapi.json"},
}

// await turns an operation that a batch can start into the handler of a single call.
func await(begin func(*Service, *call) pending) func(*Service, *call) *response {
	return func(s *Service, c *call) *response { return begin(s, c)() }
}

// removes reports whether the operation frees space or ends access, which must work on a full disk.
func (r *route) removes() bool { return r.method == http.MethodDelete || r.endsAccess() }

func (r *route) endsAccess() bool { return r.pattern == logoutPattern || r.pattern == renewPattern }

// methods lists the HTTP methods that have an operation at the route's path.
func (r *route) methods() string {
	var all []string
	for i := range routes {
		if routes[i].pattern == r.pattern {
			all = append(all, strings.Replace(routes[i].method, http.MethodGet, "GET, HEAD", 1))
		}
	}
	return strings.Join(all, ", ")
}

func (r *route) allow() string { return r.methods() + ", " + http.MethodOptions }

// methodOf treats HEAD as GET. The HTTP server leaves the body out.
func methodOf(r *http.Request) string {
	if r.Method == http.MethodHead {
		return http.MethodGet
	}
	return r.Method
}

// match matches an escaped path against the route, and returns its parameters. http.ServeMux is not used, because it
// would redirect a path that contains a whole address.
func (r *route) match(path string) (parameters [2]string, ok bool) {
	for i, pattern := 0, r.pattern; ; i++ {
		literal, rest, hasParameter := strings.Cut(pattern, "{")
		if path, ok = strings.CutPrefix(path, literal); !ok || !hasParameter {
			return parameters, ok && path == ""
		}
		end := len(path)
		_, pattern, _ = strings.Cut(rest, "}")
		if following, _, hasOther := strings.Cut(pattern, "{"); hasOther {
			end = strings.Index(path, following)
		} else {
			end -= len(pattern)
		}
		if end <= 0 {
			return parameters, false
		}
		parameters[i] = path[:end]
		path = path[end:]
	}
}

// findRoute sets the call's route and names, or returns a refusal.
func (c *call) findRoute() *response {
	r := c.request
	path := strings.TrimPrefix(r.URL.EscapedPath(), Prefix)
	served := false
	for i := 0; i < len(routes) && !served; i++ {
		if names, ok := routes[i].match(path); ok {
			c.route = &routes[i]
			c.escaped = names
			served = methodOf(r) == c.route.method || r.Method == http.MethodOptions
		}
	}
	c.name, _ = url.PathUnescape(c.escaped[0]) // the HTTP server has refused invalid escapes
	c.member, _ = url.PathUnescape(c.escaped[1])
	switch {
	case c.route == nil:
		return failure(404, "not-found", "bad-request", "no such route; %sopenapi.json lists them", Prefix)
	case !served:
		refusal := failure(405, "bad-option", "bad-request", "this route takes only %s", c.route.methods())
		refusal.allow = c.route.allow()
		return refusal
	case !utf8.ValidString(c.name) || !utf8.ValidString(c.member):
		return failure(400, "bad-address", "bad-name", "the name in the path is not valid UTF-8")
	}
	return nil
}
