package server

import "github.com/prometheus/client_golang/prometheus"

// collectTURN reports the use of the node's own STUN and TURN servers, if it has any.
func (l *listeners) collectTURN(out chan<- prometheus.Metric) {
	report := func(kind prometheus.ValueType, name, help string, value float64, labels prometheus.Labels) {
		out <- prometheus.MustNewConstMetric(prometheus.NewDesc(namespace+"_"+name, help, nil, labels), kind, value)
	}
	counter := func(name, help string, value uint64, labels prometheus.Labels) {
		report(prometheus.CounterValue, name, help, float64(value), labels)
	}
	gauge := func(name, help string, value int64) { report(prometheus.GaugeValue, name, help, float64(value), nil) }

	requests := l.stunServer.Requests()
	if l.turn != nil {
		stats := l.turn.Stats()
		requests += stats.STUNRequests
		gauge("turn_allocations", "Open TURN allocations.", stats.Allocations)
		gauge("turn_allocations_limit", "The number of ports in --turn-ports.", stats.Capacity)
		counter("turn_allocations_created_total", "TURN allocations created.", stats.Created, nil)
		for reason, count := range stats.Refusals {
			counter("turn_refusals_total", "TURN allocations refused.", count, prometheus.Labels{"reason": reason})
		}
		for direction, bytes := range map[string]uint64{"to-peer": stats.ToPeers, "from-peer": stats.FromPeers} {
			counter("turn_relayed_bytes_total", "Bytes through the relayed ports.", bytes,
				prometheus.Labels{"direction": direction})
		}
	}
	if l.turn != nil || l.stun != nil {
		counter("stun_requests_total", "STUN Binding requests.", requests, nil)
	}
}
