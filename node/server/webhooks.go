package server

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hyroute/hyroute/node/internal/protocol/webhook"
)

var (
	webhookRequests = describeWebhookMetric("requests_total", "Requests of a webhook.", "result")
	webhookSeconds  = describeWebhookMetric("request_seconds_total", "The time that they took.")
	webhookBacklog  = describeWebhookMetric("backlog", "Messages that it has not delivered yet.")
)

func describeWebhookMetric(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(namespace+"_webhook_"+name, help, append([]string{"webhook"}, labels...), nil)
}

// startWebhooks starts the configured webhooks. It must be called before anything publishes, or a new webhook would
// miss the first messages.
func (q *queues) startWebhooks() {
	s := q.services
	options := webhook.Options{Broker: q.broker, Resolver: s.Resolver, Budget: s.Budget, Logger: s.Logger}
	if s.network != nil {
		options.Dial = s.network.Dial
	}
	q.webhooks = webhook.New(q.ctx, options)
	q.webhooks.Configure(q.firstWebhooks)
	q.group.Go(func() {
		<-q.ctx.Done()
		q.webhooks.Wait()
	})
}

func collectWebhooks(out chan<- prometheus.Metric, q *queues) {
	for _, s := range q.webhooks.Stats() {
		for result, count := range s.Requests {
			out <- prometheus.MustNewConstMetric(webhookRequests, prometheus.CounterValue, float64(count),
				s.Name, webhook.Result(result).String())
		}
		out <- prometheus.MustNewConstMetric(webhookSeconds, prometheus.CounterValue, s.Duration.Seconds(), s.Name)
		out <- prometheus.MustNewConstMetric(webhookBacklog, prometheus.GaugeValue, float64(s.Backlog), s.Name)
	}
}
