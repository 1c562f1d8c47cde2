package turn

import (
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

// A refusalReason says why a client got no allocation.
type refusalReason string

// The reasons for a refusal.
const (
	refusedPorts        refusalReason = "ports"
	refusedOpenFiles    refusalReason = "open-files"
	refusedUserQuota    refusalReason = "user-quota"
	refusedAddressQuota refusalReason = "address-quota"
	refusedCredentials  refusalReason = "credentials"
	refusedExpired      refusalReason = "expired"
	refusedLoginEnded   refusalReason = "login-ended"
	refusedUnsupported  refusalReason = "unsupported"
)

var refusalCauses = map[refusalReason]string{
	refusedPorts:        "no port of --turn-ports is free",
	refusedOpenFiles:    "the node is at its open-file limit",
	refusedUserQuota:    "the runtime has as many allocations as it may have",
	refusedAddressQuota: "the client's network has as many allocations as it may have",
	refusedCredentials:  "the credentials are wrong, or come from another node or from before a restart",
	refusedExpired:      "the credentials have expired",
	refusedLoginEnded:   "the runtime is not logged in",
	refusedUnsupported:  "only UDP is relayed, and only in the IP version of --turn-ip",
}

// The limits of the log.
const (
	logInterval     = 10 * time.Second
	allocationLines = 50 // per interval
	refusalLines    = 1  // per interval and reason
	maxLoggedUser   = 64
)

// Stats describes the use of a Server.
type Stats struct {
	Allocations  int64             // open now
	Capacity     int64             // the number of ports, and so the most allocations at a time
	Created      uint64            // allocations since the start
	Refusals     map[string]uint64 // has every reason
	ToPeers      uint64            // bytes that clients have sent through their allocations
	FromPeers    uint64            // bytes that have arrived at allocations
	STUNRequests uint64
}

// usage counts and logs allocations and refusals. It is safe for concurrent use.
type usage struct {
	logger             *slog.Logger
	open               atomic.Int64
	created            *event
	refusals           map[refusalReason]*event // does not change
	toPeers, fromPeers atomic.Uint64
}

// An event is counted each time, and logged at a limited rate.
type event struct {
	count, suppressed atomic.Uint64
	limiter           *rate.Limiter
}

func newEvent(lines int) *event {
	return &event{limiter: rate.NewLimiter(rate.Every(logInterval/time.Duration(lines)), lines)}
}

func (e *event) record(log func(string, ...any), text string, attributes ...any) {
	e.count.Add(1)
	allowed := e.limiter.Allow()
	if !allowed {
		e.suppressed.Add(1)
		return
	}
	suppressed := e.suppressed.Swap(0)
	if suppressed > 0 {
		attributes = append(attributes, "suppressed", suppressed)
	}
	log(text, attributes...)
}

func newUsage(logger *slog.Logger) *usage {
	u := &usage{logger: logger, created: newEvent(allocationLines), refusals: map[refusalReason]*event{}}
	for reason := range refusalCauses {
		u.refusals[reason] = newEvent(refusalLines)
	}
	return u
}

func (u *usage) allocated(client net.Addr, user string, relayed net.Addr) {
	open := u.open.Add(1)
	u.created.record(u.logger.Info, "TURN allocation created",
		"remote", client.String(), "runtime", user, "relayed", relayed.String(), "allocations", open)
}

func (u *usage) released() { u.open.Add(-1) }

// refused records a refusal. The user may be unverified text from the client.
func (u *usage) refused(reason refusalReason, client net.Addr, user string) {
	user = strings.ToValidUTF8(user[:min(len(user), maxLoggedUser)], "")
	u.refusals[reason].record(u.logger.Warn, "TURN allocation refused", "reason", string(reason),
		"error", refusalCauses[reason], "remote", client.String(), "runtime", user, "allocations", u.open.Load())
}

// Stats returns the server's counters.
func (s *Server) Stats() Stats {
	u := s.usage
	stats := Stats{
		Allocations: u.open.Load(), Capacity: int64(s.ports.size()), Created: u.created.count.Load(),
		ToPeers: u.toPeers.Load(), FromPeers: u.fromPeers.Load(), STUNRequests: s.listener.bindings.Load(),
		Refusals: map[string]uint64{},
	}
	for reason, e := range u.refusals {
		stats.Refusals[string(reason)] = e.count.Load()
	}
	return stats
}
