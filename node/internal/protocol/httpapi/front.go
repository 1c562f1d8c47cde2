package httpapi

import (
	"context"
	_ "embed"
	"fmt"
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

	HasLogins func() bool
	// CheckName returns why the node is not served under the request's host name, or nil.
	CheckName func(*http.Request) error
	// PageRefused learns of a refusal for the page's origin, whose text a browser may hide from the page.
	PageRefused func(r *http.Request, cause error)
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
	if err := f.CheckName(r); err != nil {
		return failure(403, "refused", "forbidden", "%v", err)
	}
	if err := f.checkOrigin(header, r); err != nil {
		f.PageRefused(r, err)
		return failure(403, "refused", "forbidden", "%v", err)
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
	if refusal := f.dropProxyLogin(c); refusal != nil {
		return refusal
	}
	if owner := f.Owner(r.Context()); owner != nil {
		return owner.serve(c)
	}
	return unavailable("no node serves queues, topics and rooms at the moment")
}

// checkOrigin applies --origins. Without that list, a cross-origin page needs a token, because any site can make a
// visitor's browser post a form to a node that only the visitor can reach (cross-site request forgery).
func (f *Front) checkOrigin(header http.Header, r *http.Request) error {
	page := r.Header.Get("Origin")
	if page == "" {
		return nil
	}
	header.Set("Vary", "Origin")
	admitted := origins.Allowed(r, f.Origins)
	if !admitted && len(f.Origins) > 0 {
		return fmt.Errorf("pages of %.100q are not among the node's --origins", page)
	}
	header.Set("Access-Control-Allow-Origin", page)
	header.Set("Access-Control-Expose-Headers", replayedHeader+", Retry-After")
	hasToken := r.Header.Get("Authorization") != "" && proxyScheme(r) == ""
	if !admitted && r.Method != http.MethodOptions && !hasToken {
		return fmt.Errorf("a page of %.100q needs a token, or a place in --origins", page)
	}
	return nil
}

// proxySchemes are those that a browser answers by itself, when a proxy asks for a password.
var proxySchemes = []string{"Basic", "Digest", "Negotiate", "NTLM"}

// proxyScheme returns the scheme of an Authorization header that was meant for a proxy, or "".
func proxyScheme(r *http.Request) string {
	scheme, _, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	for _, known := range proxySchemes {
		if strings.EqualFold(scheme, known) {
			return known
		}
	}
	return ""
}

// dropProxyLogin makes a call anonymous whose Authorization was meant for a proxy. It refuses the call if the node has
// logins of its own.
func (f *Front) dropProxyLogin(c *call) *response {
	scheme := proxyScheme(c.request)
	if scheme == "" {
		return nil
	}
	if f.HasLogins() {
		return failure(401, "unauthorized", "login-required", `Authorization must be "Bearer " and a token, not %s. `+
			"That header cannot carry a proxy's password too, so a proxy must not ask for one at %s", scheme, Prefix)
	}
	anonymous := *c.request
	anonymous.Header = c.request.Header.Clone()
	anonymous.Header.Del("Authorization")
	c.request = &anonymous
	return nil
}
