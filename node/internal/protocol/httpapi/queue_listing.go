package httpapi

import (
	"encoding/base64"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/queuelist"
	"github.com/hyroute/hyroute/runtime/message"
)

// A queue that keeps up also has a few young messages at any moment, so it counts as growing only beyond these.
const (
	minGrowingLength = 10
	minGrowingAge    = 2 * time.Second
)

type listedQueue struct {
	message.DestinationState
	Ready        int     `json:"ready"`
	Delayed      int     `json:"delayed"`
	Bytes        int     `json:"bytes"`
	MemoryBytes  int     `json:"memoryBytes"`
	OldestMs     int64   `json:"oldestMs"`
	InPerSecond  float64 `json:"inPerSecond"`
	OutPerSecond float64 `json:"outPerSecond"`
	Growing      bool    `json:"growing,omitzero"`
	DeadLetters  bool    `json:"deadLetters,omitzero"`
}

func describeQueue(row queuelist.Row) listedQueue {
	f := row.Figures
	ready := row.Waiting - f.Delayed
	return listedQueue{
		DestinationState: row.DestinationState, Ready: ready, Delayed: f.Delayed,
		Bytes: f.Bytes, MemoryBytes: f.MemoryBytes, OldestMs: f.Oldest.Milliseconds(),
		InPerSecond: roundRate(f.In), OutPerSecond: roundRate(f.Out),
		Growing:     f.In > f.Out && ready >= minGrowingLength && f.Oldest >= minGrowingAge,
		DeadLetters: f.TakesDeadLetters,
	}
}

func roundRate(perSecond float64) float64 { return math.Round(100*perSecond) / 100 }

// urgency orders the growing queues by their growth, and then those with dead letters. It is 0 for all others, so that
// their order does not change with each message.
func (q listedQueue) urgency() float64 {
	switch {
	case q.Growing:
		return 2 + q.InPerSecond - q.OutPerSecond
	case q.DeadLetters && q.Waiting > 0:
		return 1
	}
	return 0
}

var queueListing = listing[listedQueue]{
	field: "queues",
	figures: map[string]func(listedQueue) float64{
		"waiting":      func(q listedQueue) float64 { return float64(q.Waiting) },
		"ready":        func(q listedQueue) float64 { return float64(q.Ready) },
		"delayed":      func(q listedQueue) float64 { return float64(q.Delayed) },
		"held":         func(q listedQueue) float64 { return float64(q.Held) },
		"consumers":    func(q listedQueue) float64 { return float64(q.Consumers) },
		"bytes":        func(q listedQueue) float64 { return float64(q.Bytes) },
		"memoryBytes":  func(q listedQueue) float64 { return float64(q.MemoryBytes) },
		"oldestMs":     func(q listedQueue) float64 { return float64(q.OldestMs) },
		"inPerSecond":  func(q listedQueue) float64 { return q.InPerSecond },
		"outPerSecond": func(q listedQueue) float64 { return q.OutPerSecond },
		"growing":      listedQueue.urgency,
	},
}

func (s *Service) viewer(c *call) queuelist.Viewer {
	queues := s.options.Queues
	return queuelist.Viewer{Broker: queues.Broker, Resolver: queues.Resolver, User: c.caller.login.User()}
}

func (s *Service) listQueues(c *call) *response {
	if refusal := admitListing(c); refusal != nil {
		return refusal
	}
	if refusal := queueListing.checkSort(c); refusal != nil {
		return refusal
	}
	after, err := base64.RawURLEncoding.DecodeString(c.query.Get("after"))
	if err != nil {
		return badCursor()
	}
	pattern := c.query.Get("match")
	search := searchOf(c)
	page, err := queueListing.read(s, c, string(after), func(add func(string, listedQueue)) (summary, error) {
		var backlog queuelist.Backlog
		err := s.viewer(c).Visit(pattern, func(row queuelist.Row) {
			if search.findsDestination(row.At) || search.finds(row.Subscription, row.User, row.Client) {
				backlog.Add(row)
				add(row.Key, describeQueue(row))
			}
		})
		return summary{"waiting": backlog.Waiting}, err
	})
	if err != nil {
		return failure(400, "bad-address", "bad-name", "match: %v", err)
	}
	body := queueListing.body(page)
	if page.More {
		body["next"] = base64.RawURLEncoding.EncodeToString([]byte(page.Next()))
	}
	return jsonResponse(withWarning(body, s.whyNoQueues(c, pattern)))
}

func badCursor() *response {
	return failure(400, "bad-address", "bad-name", "the option after must be the next of an earlier answer")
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
