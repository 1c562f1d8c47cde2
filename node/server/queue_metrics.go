package server

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hyroute/hyroute/internal/terminal"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

// Clients choose the names of queues, so both the number of measured queues and the length of a label are limited.
const (
	maxMeasuredQueues = 1000
	maxLabel          = 200
)

var (
	queueWaiting   = describeQueueMetric("messages_waiting", "Messages waiting in one queue or subscription.")
	queueHeld      = describeQueueMetric("messages_unacknowledged", "Its delivered, unacknowledged messages.")
	queueConsumers = describeQueueMetric("consumers", "Its consumers.")
)

func describeQueueMetric(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(namespace+"_queue_"+name, help, []string{"queue", "subscription"}, nil)
}

type queueDepth struct {
	queue, subscription      string
	waiting, held, consumers int
}

// collectQueues reports metrics for the queues and durable subscriptions that match pattern. If there are more than
// maxMeasuredQueues, it reports those with the most messages, and returns how many it omitted.
func collectQueues(out chan<- prometheus.Metric, q *queues, pattern string) (omitted int) {
	all := depths(q, pattern)
	slices.SortFunc(all, func(a, b queueDepth) int {
		return cmp.Or(cmp.Compare(b.waiting+b.held, a.waiting+a.held), cmp.Compare(a.queue, b.queue))
	})
	for _, d := range all[:min(len(all), maxMeasuredQueues)] {
		labels := []string{labelValue(d.queue), labelValue(d.subscription)}
		out <- prometheus.MustNewConstMetric(queueWaiting, prometheus.GaugeValue, float64(d.waiting), labels...)
		out <- prometheus.MustNewConstMetric(queueHeld, prometheus.GaugeValue, float64(d.held), labels...)
		out <- prometheus.MustNewConstMetric(queueConsumers, prometheus.GaugeValue, float64(d.consumers), labels...)
	}
	return max(len(all)-maxMeasuredQueues, 0)
}

func depths(q *queues, pattern string) (all []queueDepth) {
	matches, err := q.services.Resolver.Matcher(pattern)
	if err != nil { // loadSettings has validated the pattern
		return nil
	}
	for _, s := range q.broker.States() {
		if isQueue := s.At.Routing == address.Anycast || s.At.Queue != ""; isQueue && matches(s.At) {
			s.At.Parameters = "" // otherwise a changed setting would start a new time series
			all = append(all, queueDepth{s.At.String(), "", s.Waiting, s.Held, s.Consumers})
		}
	}
	matchesTopic := func(name string) bool { return matches(destinations.Topic(name)) }
	for _, s := range q.broker.Subscriptions() {
		if s.Durable && slices.ContainsFunc(s.Topics, matchesTopic) {
			name := cmp.Or(s.ID.Name, s.ID.Owner)
			all = append(all, queueDepth{s.ID.UniqueName(), name, s.Waiting, s.Held, s.Consumers})
		}
	}
	return all
}

// labelValue converts a name to a label value in valid UTF-8. A truncated name ends in a hash of the full name, because
// duplicate labels would fail the whole scrape.
func labelValue(name string) string {
	if len(name) > maxLabel {
		digest := sha256.Sum256([]byte(name))
		name = fmt.Sprintf("%s...%x", name[:maxLabel], digest[:12])
	}
	return terminal.Line(name)
}
