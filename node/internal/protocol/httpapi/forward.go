package httpapi

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"strings"
	"sync/atomic"
	"time"
)

// remoteHeader carries the caller's address. It is read only from calls that arrive through the cluster's tunnel.
const remoteHeader = "Hyroute-Remote"

// confirmHeader asks the queue owner for an interim response as soon as it has accepted the token.
const confirmHeader = "Hyroute-Confirm-Login"

var forwardedHeaders = []string{
	"Authorization", "Content-Type", "Content-Encoding", keyHeader, "Traceparent", "Tracestate",
}

// A Forwarder passes calls to the node that owns the queues.
type Forwarder struct {
	term      string
	transport *http.Transport
}

// NewForwarder returns a Forwarder. tunnel must connect conn to the queue owner of the given lease term, until either
// side closes it.
func NewForwarder(tunnel func(term string, conn net.Conn)) Forwarder {
	return Forwarder{transport: &http.Transport{
		DialContext: func(_ context.Context, _, host string) (net.Conn, error) {
			near, far := net.Pipe()
			go tunnel(strings.TrimSuffix(host, ":80"), far)
			return near, nil
		},
		MaxIdleConnsPerHost: 256, IdleConnTimeout: time.Minute, DisableCompression: true,
	}}
}

// To returns an Owner that forwards calls to the queue owner of the given lease term.
func (f Forwarder) To(term string) Owner { return Forwarder{term, f.transport} }

func (f Forwarder) serve(c *call) *response {
	in := c.request
	target := *c.request.URL
	target.Scheme = "http"
	target.Host = f.term
	out := &http.Request{Method: methodOf(in), URL: &target, Header: http.Header{remoteHeader: {c.remote}}}
	for _, name := range forwardedHeaders {
		if values := in.Header[name]; values != nil { // even an empty key would let the transport retry the request
			out.Header[name] = values
		}
	}
	body := &forwardedBody{call: c}
	if in.ContentLength != 0 {
		out.Body = io.NopCloser(body)
		out.ContentLength = in.ContentLength
	}
	ctx := in.Context()
	if c.accepted != nil {
		out.Header.Set(confirmHeader, "1")
		ctx = onInterimResponse(ctx, c.accepted)
	}
	r, err := f.roundTrip(out.WithContext(ctx))
	if err == nil {
		return r
	}
	if cause := body.err.Load(); cause != nil {
		return unreadable(*cause)
	}
	text := "the connection to the node that owns the queues has ended"
	return problem{Code: "no-message-node", Reason: "unavailable", Text: text, Maybe: true}.response(503)
}

func onInterimResponse(ctx context.Context, action func()) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		Got1xxResponse: func(int, textproto.MIMEHeader) error {
			action()
			return nil
		},
	})
}

func (f Forwarder) roundTrip(request *http.Request) (*response, error) {
	answer, err := f.transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	h := answer.Header
	r := &response{status: answer.StatusCode, contentType: h.Get("Content-Type"), replayed: h.Get(replayedHeader) != ""}
	r.body, err = io.ReadAll(answer.Body)
	return r, err
}

// A forwardedBody wraps the caller's body, and records whether reading it reached the end or failed.
type forwardedBody struct {
	call *call
	err  atomic.Pointer[error]
}

func (b *forwardedBody) Read(p []byte) (int, error) {
	n, err := b.call.request.Body.Read(p)
	if err == io.EOF {
		b.call.bodyRead.Store(true)
	} else if err != nil {
		b.err.Store(&err)
	}
	return n, err
}

// ServeHTTP serves the calls that other nodes have forwarded.
func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r, endBody := slideBodyTimeout(w, r)
	c := &call{request: r, remote: r.Header.Get(remoteHeader)}
	if r.Header.Get(confirmHeader) != "" {
		c.accepted = func() { w.WriteHeader(http.StatusProcessing) }
	}
	result := c.findRoute()
	if result == nil {
		result = s.serve(c)
	}
	endBody()
	result.write(w, c, s.options.Budget)
}
