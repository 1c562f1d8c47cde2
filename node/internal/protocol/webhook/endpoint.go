package webhook

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const (
	maxResponseBytes = 64 << 10               // of the headers, and of the body
	drainTimeout     = 250 * time.Millisecond // for a body that is read only to reuse its connection
	maxRetryAfter    = time.Hour
)

// A Result classifies how a request ended.
type Result uint8

// The results.
const (
	Delivered   Result = iota // the endpoint answered with 2xx
	Failed                    // the endpoint gave another answer, or none
	Unreachable               // no connection was made, so the endpoint never saw the message
	results
)

func (r Result) String() string { return [results]string{"delivered", "failed", "unreachable"}[r] }

// An outcome is a Result with its details.
type outcome struct {
	result     Result
	cause      string // for the log and the dead letter; without the URL or the response's body
	refused    bool   // the endpoint has said "not now"
	overloaded bool   // a gateway has failed, so further requests should wait
	retryAfter time.Duration
	took       time.Duration
}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// newTransport returns the connection pool of one webhook. Used without an http.Client, it follows no redirects.
func newTransport(dial dialFunc) *http.Transport {
	if dial == nil {
		dial = (&net.Dialer{Timeout: defaultTimeout}).DialContext
	}
	return &http.Transport{
		Proxy:                  http.ProxyFromEnvironment,
		DialContext:            dial,
		TLSHandshakeTimeout:    defaultTimeout,
		ForceAttemptHTTP2:      true,
		HTTP2:                  &http.HTTP2Config{SendPingTimeout: defaultTimeout}, // detects dead connections
		MaxIdleConnsPerHost:    maxConcurrency,
		IdleConnTimeout:        time.Minute,
		MaxResponseHeaderBytes: maxResponseBytes,
		DisableCompression:     true,
	}
}

// post makes one signed request.
func post(
	ctx context.Context, transport http.RoundTripper, c *Config, id string, body []byte, trace [][2]string,
) outcome {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { connected.Store(false) },
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	})
	request, err := newRequest(ctx, c, id, body)
	if err != nil {
		return outcome{result: Unreachable, cause: describe(err, c)}
	}
	for _, header := range trace {
		request.Header.Set(header[0], header[1])
	}
	response, err := transport.RoundTrip(request)
	switch {
	case err != nil && connected.Load():
		return outcome{result: Failed, cause: describe(err, c)}
	case err != nil:
		return outcome{result: Unreachable, cause: describe(err, c)}
	}
	defer response.Body.Close()
	if response.ContentLength != 0 && response.StatusCode >= 200 { // after a 101, cancel would not end the read
		defer time.AfterFunc(drainTimeout, cancel).Stop()
		_, _ = io.CopyN(io.Discard, response.Body, maxResponseBytes) // the status alone decides
	}
	return outcomeOf(response)
}

// newRequest builds a signed request. It does not mark the request as idempotent, because net/http would then retry it
// on each broken pooled connection, without a pause and without counting an attempt.
func newRequest(ctx context.Context, c *Config, id string, body []byte) (*http.Request, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	timestamp := strconv.FormatInt(time.Now().Unix(), 10)
	request.Header = http.Header{
		"Content-Type":      {"application/json"},
		"User-Agent":        {"hyroute"},
		"webhook-id":        {id},
		"webhook-timestamp": {timestamp},
		"webhook-signature": {c.keys.sign(id, timestamp, body)},
	}
	if user := request.URL.User; user != nil {
		password, _ := user.Password()
		request.SetBasicAuth(user.Username(), password)
	}
	return request, nil
}

func describe(err error, c *Config) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Sprintf("no answer within %v", c.timeout)
	}
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	return fmt.Sprintf("%.200s", err)
}

func outcomeOf(response *http.Response) outcome {
	status := response.StatusCode
	if status/100 == 2 {
		return outcome{result: Delivered}
	}
	o := outcome{result: Failed, cause: strings.TrimSpace(fmt.Sprintf("HTTP %d %s", status, http.StatusText(status)))}
	switch status {
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		o.refused = true
	case http.StatusBadGateway, http.StatusGatewayTimeout:
		o.overloaded = true
	}
	if status/100 == 3 {
		o.cause += "; redirects are not followed, so correct the url"
	}
	after := response.Header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(after, 10, 32); err == nil {
		o.retryAfter = min(time.Duration(seconds)*time.Second, maxRetryAfter)
	} else if at, err := http.ParseTime(after); err == nil {
		o.retryAfter = min(max(time.Until(at), 0), maxRetryAfter)
	}
	return o
}
