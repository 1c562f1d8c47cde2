package conservationtest

import (
	"net/http"
	"testing"

	"golang.org/x/time/rate"

	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/node/destinations"
)

// startEndpoint adds a webhook whose endpoint takes a few requests a second, and refuses the others.
func (w *busyWorld) startEndpoint(t *testing.T, config *destinations.Config) *memnet.Network {
	network := &memnet.Network{}
	listener := must(network.Listen("127.0.0.1:0"))
	limiter := rate.NewLimiter(oneOf[rate.Limit](w.Rand, 2, 10, 100), oneOf(w.Rand, 1, 5))
	status, retryAfter := oneOf(w.Rand, http.StatusTooManyRequests, http.StatusServiceUnavailable), w.IntN(2) == 0
	endpoint := &http.Server{Handler: http.HandlerFunc(func(response http.ResponseWriter, r *http.Request) {
		p, ok := readHookRequest(r)
		if ok && limiter.Allow() {
			w.arrive(p.Data.Text+string(p.Data.Bytes), false)
			return
		}
		w.count("webhook refused")
		if retryAfter {
			response.Header().Set("Retry-After", "1")
		}
		response.WriteHeader(status)
	})}
	go endpoint.Serve(listener)
	t.Cleanup(func() { endpoint.Close() })
	config.Webhooks = []destinations.Webhook{{
		Name: "hook", From: "queue:///hook", URL: "http://" + listener.Addr().String(), Secret: webhookSecret,
	}}
	return network
}
