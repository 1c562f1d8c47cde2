package server

import (
	"cmp"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"golang.org/x/time/rate"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/audit"
)

const (
	logInterval   = 10 * time.Second
	loginLines    = 50 // per interval; enough for tools such as fail2ban to see each offender
	userLines     = 5  // per interval, so that one user's retries do not hide the refusals of others
	maxLoggedName = 256
)

// An observer turns the authenticator's events into metrics and a rate-limited log. The authenticator holds locks
// that logins need, so the logger must not block.
type observer struct {
	logger                     *slog.Logger
	connections                *prometheus.GaugeVec
	failed, ended, limits      *prometheus.CounterVec
	refusals, clients, members *prometheus.CounterVec

	mu    sync.Mutex
	kinds map[string]*logKind
}

type logKind struct {
	limiter    *rate.Limiter
	suppressed int
	byUser     map[string]int // the lines since the start of the interval
	since      time.Time
}

// allow counts a line, unless the kind or the user has had its share. Without a user, only the kind counts.
func (k *logKind) allow(user *string) bool {
	if user == nil {
		return k.limiter.Allow()
	}
	if time.Since(k.since) >= logInterval {
		k.byUser = map[string]int{}
		k.since = time.Now()
	}
	if k.byUser[*user] >= userLines {
		return false
	}
	allowed := k.limiter.Allow()
	if allowed {
		k.byUser[*user]++
	}
	return allowed
}

func newObserver(registry prometheus.Registerer, logger *slog.Logger) *observer {
	with := promauto.With(registry)
	counter := func(name, help, label string) *prometheus.CounterVec {
		return with.NewCounterVec(prometheus.CounterOpts{Namespace: namespace, Name: name, Help: help}, []string{label})
	}
	o := &observer{
		logger: logger, kinds: map[string]*logKind{},
		connections: with.NewGaugeVec(
			prometheus.GaugeOpts{Namespace: namespace, Name: "connections", Help: "Admitted clients."},
			[]string{"protocol"}),
		failed:   counter("login_failures_total", "Logins refused for their credentials.", "protocol"),
		ended:    counter("logins_ended_total", "Connections closed by token expiry or revocation.", "protocol"),
		limits:   counter("limit_refusals_total", "Requests refused or delayed by a limit.", "limit"),
		refusals: counter("permission_refusals_total", "Requests refused for a missing permission.", "permission"),
		clients:  counter("clients_removed_total", "Connections closed as lost or slow.", "reason"),
		members:  counter("room_members_removed_total", "Members that the node removed from rooms.", "reason"),
	}
	for _, use := range []destinations.Use{destinations.Send, destinations.Consume, destinations.Manage} {
		o.refusals.WithLabelValues(string(use))
	}
	for _, reason := range []string{audit.RemovedLost, audit.RemovedSlow} {
		o.clients.WithLabelValues(reason)
		o.members.WithLabelValues(reason)
	}
	for _, protocol := range []string{destinations.Native, STOMP, MQTT, AMQP} { // so that the series start at zero
		o.connections.WithLabelValues(protocol)
		o.failed.WithLabelValues(protocol)
		o.ended.WithLabelValues(protocol)
	}
	for _, limit := range []string{memoryLimit, openFileLimit, "limits.connections"} { // an alert needs their increase
		o.limits.WithLabelValues(limit)
	}
	return o
}

// warn logs a warning, rate-limited for each kind to the given number of lines per logInterval. The next line that is
// logged says how many were suppressed.
func (o *observer) warn(kind string, lines int, text string, attributes ...any) {
	o.warnFairly(kind, lines, nil, text, attributes...)
}

// warnFairly is warn with a further limit for each user.
func (o *observer) warnFairly(kind string, lines int, user *string, text string, attributes ...any) {
	o.mu.Lock()
	defer o.mu.Unlock()
	k := o.kinds[kind]
	if k == nil {
		k = &logKind{limiter: rate.NewLimiter(rate.Every(logInterval/time.Duration(lines)), lines)}
		o.kinds[kind] = k
	}
	allowed := k.allow(user)
	if !allowed {
		k.suppressed++
		return
	}
	if k.suppressed > 0 {
		attributes = append(attributes, "suppressed", k.suppressed)
		k.suppressed = 0
	}
	o.logger.Warn(text, attributes...)
}

func clientFields(c auth.Client, more ...any) []any {
	return append([]any{"protocol", c.Protocol, "remote", c.Remote, "user", c.User}, more...)
}

func (o *observer) Connections(protocol string, change int) {
	o.connections.WithLabelValues(protocol).Add(float64(change))
}

func (o *observer) LoginFailed(c auth.Client, cause error) {
	o.failed.WithLabelValues(c.Protocol).Inc()
	o.warn("failed", loginLines, "login failed", clientFields(c, "error", cause)...)
}

func (o *observer) LoginEnded(c auth.Client, cause error) {
	o.ended.WithLabelValues(c.Protocol).Inc()
	o.warn("ended", loginLines, "login ended", clientFields(c, "error", cause)...)
}

func (o *observer) LimitReached(c auth.Client, e *auth.LimitError) {
	o.limits.WithLabelValues(e.Limit).Inc()
	o.warn(e.Limit, 1, "limit reached", clientFields(c, "limit", e.Limit, "value", e.Value)...)
}

func (o *observer) Refused(c auth.Client, name, permission string) {
	o.refused(c, name, permission)
}

func (o *observer) RefusedJoin(c auth.Client, topic, permission string) {
	o.refused(c, topic, permission, "needs", audit.JoinPermissions)
}

func (o *observer) refused(c auth.Client, name, permission string, more ...any) {
	o.refusals.WithLabelValues(permission).Inc()
	fields := append([]any{"user", c.User, "name", loggedName(name), "permission", permission}, more...)
	o.warnFairly("refused", loginLines, &c.User, "permission refused", fields...)
}

// loggedName shortens a name from a client. It hides that of a temporary destination, which is a secret.
func loggedName(name string) string {
	for _, scheme := range []string{"temp-queue:", "temp-topic:"} {
		if strings.HasPrefix(name, scheme) {
			return scheme + "///hidden"
		}
	}
	return strings.ToValidUTF8(name[:min(len(name), maxLoggedName)], "")
}

func (o *observer) Removed(c auth.Client, room, reason string) {
	user := cmp.Or(c.User, c.Remote) // anonymous clients do not share one limit
	if room == "" {
		o.clients.WithLabelValues(reason).Inc()
		o.warnFairly("client "+reason, loginLines, &user, "client removed", clientFields(c, "reason", reason)...)
		return
	}
	o.members.WithLabelValues(reason).Inc()
	o.warnFairly("member "+reason, loginLines, &user, "room member removed",
		clientFields(c, "room", room, "reason", reason)...)
}

func (o *observer) KeysUnavailable(cause error) {
	o.warn("keys", 1, "cannot load auth.jwt.jwks", "error", cause)
}

func (o *observer) ClaimIgnored(c auth.Client, cause error) {
	o.warn("claim", 1, "ignored a claim of a token; see auth.jwt.claims", clientFields(c, "error", cause)...)
}
