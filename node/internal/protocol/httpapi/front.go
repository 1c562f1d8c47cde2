package httpapi

import (
	"context"
	_ "embed"
	"net/http"
	"strings"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/origins"
)

// Prefix begins the path of every call.
const Prefix = "/api/v1/"

// Protocol names the API in logs and metrics.
const Protocol = "api"

// BodyTimeout is how long a request may take to arrive. It restarts for each 16 KiB of the body.
const BodyTimeout = 10 * time.Second

//go:embed openapi.json
var description []byte

// An Owner serves calls. It is the Service on this node, or a Forwarder to the Service on another node.
type Owner interface {
	serve(c *call) *response
}

// A Front is the HTTP handler that accepts the calls arriving at one node, and passes them to the Owner.
type Front struct {
	Enabled func() bool
	Reads   bool                        // serve the GET routes even while Enabled is false
	Owner   func(context.Context) Owner // returns nil if no node serves the queues
	Origins []string
	Auth    *auth.Authenticator
	Budget  *budget.Budget
	Next    http.Handler // for other paths
}

// ServeHTTP implements http.Handler.
func (f *Front) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !strings.HasPrefix(r.URL.Path, Prefix) || methodOf(r) == http.MethodGet && !f.serves(r) { // perhaps a static file
		f.Next.ServeHTTP(w, r)
		return
	}
	if server, _ := r.Context().Value(http.ServerContextKey).(*http.Server); server != nil && server.ReadTimeout == 0 &&
		r.ContentLength != 0 {
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(BodyTimeout))
	}
	r, endBody := slideBodyTimeout(w, r)
	c := &call{request: r, remote: r.RemoteAddr}
	if socket := f.Auth.Pending(r.RemoteAddr); socket != nil {
		c.accepted = socket.Accept
	}
	result := f.answer(w.Header(), c)
	endBody()
	result.write(w, c, f.Budget)
}

// serves reports whether the API is on for the request's method.
func (f *Front) serves(r *http.Request) bool {
	return f.Enabled() || f.Reads && methodOf(r) == http.MethodGet
}

func (f *Front) answer(header http.Header, c *call) *response {
	r := c.request
	if !f.serves(r) {
		return failure(404, "not-found", "unsupported", "the HTTP API is off; start the node with --api")
	}
	if refusal := f.checkOrigin(header, r); refusal != nil {
		return refusal
	}
	if refusal := c.findRoute(); refusal != nil {
		return refusal
	}
	switch {
	case r.Method == http.MethodOptions:
		header.Set("Access-Control-Allow-Methods", c.route.methods())
		header.Set("Access-Control-Allow-Headers", "Authorization, Content-Type, traceparent, tracestate, "+keyHeader)
		header.Set("Access-Control-Max-Age", "600")
		return &response{status: 204, allow: c.route.allow()}
	case c.route.serve == nil:
		return &response{status: 200, contentType: jsonType, body: description}
	}
	if owner := f.Owner(r.Context()); owner != nil {
		return owner.serve(c)
	}
	return unavailable("no node serves queues, topics and rooms at the moment")
}

// checkOrigin applies --origins. Without that list, a cross-origin page needs a token, because any site can make a
// visitor's browser post a form to a node that only the visitor can reach (cross-site request forgery).
func (f *Front) checkOrigin(header http.Header, r *http.Request) *response {
	page := r.Header.Get("Origin")
	if page == "" {
		return nil
	}
	header.Set("Vary", "Origin")
	admitted := origins.Allowed(r, f.Origins)
	if !admitted && len(f.Origins) > 0 {
		return failure(403, "refused", "forbidden", "pages of %.100q are not among the node's --origins", page)
	}
	header.Set("Access-Control-Allow-Origin", page)
	header.Set("Access-Control-Expose-Headers", replayedHeader+", Retry-After")
	if !admitted && r.Method != http.MethodOptions && r.Header.Get("Authorization") == "" {
		return failure(403, "refused", "forbidden", "a page of %.100q needs a token, or a place in --origins", page)
	}
	return nil
}
