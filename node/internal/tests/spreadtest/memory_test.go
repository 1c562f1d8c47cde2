package spreadtest

import (
	"fmt"

	"github.com/hyroute/hyroute/internal/serving"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/budget"
)

// A node remembers the sessions of a client for minutes after it has left, and with them its route.
const (
	departedCost = 3 * serving.SessionCost
	maxRouteCost = 1 << 10
	runtimeCount = deviceCount + 1 + clusterSize + 1 // with the publisher and the queue service
	// The nodes' own registry entries have numbers, whose length varies.
	registrySlack = 64
)

// A baseline has the metrics of the queue owner and of another node, before any client has come.
type baseline struct{ owner, other map[string]int }

func (w *world) measureMemory() baseline {
	w.awaitMetrics(checkEntries) // a node can be ready before it has the others' entries
	owner := w.cluster.Owner()
	return baseline{
		owner: testbed.Metrics(w.cluster.Nodes[owner].MetricsURL()),
		other: testbed.Metrics(w.cluster.Nodes[(owner+1)%clusterSize].MetricsURL()),
	}
}

// checkEntries expects those of each node's runtime, and that of the queue service.
func checkEntries(node int, metrics map[string]int) (wrong []string) {
	if entries := metrics["hyroute_registry_entries"]; entries != clusterSize+1 {
		wrong = append(wrong, fmt.Sprintf("node %d has %d registry entries", node, entries))
	}
	return wrong
}

func usedBy(metrics map[string]int, kind budget.Kind) int {
	return metrics[fmt.Sprintf("hyroute_memory_used_bytes{kind=%q}", kind)]
}

// awaitMemory waits until each node uses what it did in the beginning, apart from its caches of departed clients.
func (w *world) awaitMemory(before baseline) {
	w.t.Helper()
	w.awaitMetrics(func(node int, now map[string]int) (wrong []string) {
		if now == nil {
			return []string{fmt.Sprintf("node %d does not answer", node)}
		}
		if left := now["hyroute_consumers"] + now["hyroute_subscriptions"]; left > 0 {
			wrong = append(wrong, fmt.Sprintf("node %d has %d consumers and subscriptions", node, left))
		}
		began := before.other
		if now["hyroute_queue_owner"] == 1 {
			began = before.owner
		}
		for _, kind := range budget.Kinds() {
			grown := usedBy(now, kind) - usedBy(began, kind)
			if !isSettled(kind, grown, now) {
				wrong = append(wrong, fmt.Sprintf("node %d has %d more bytes of %v", node, grown, kind))
			}
		}
		if wrong != nil {
			wrong = append(wrong, checkEntries(node, now)...)
		}
		return wrong
	})
}

func isSettled(kind budget.Kind, grown int, now map[string]int) bool {
	switch kind {
	case budget.DepartedClients, budget.OfflineNames:
		return true
	case budget.Clients:
		routes := usedBy(now, budget.DepartedClients) / departedCost
		if !tier.IsLong() {
			routes = runtimeCount // a node that a client has moved from keeps its routes for a minute
		}
		return grown >= 0 && grown <= routes*maxRouteCost
	case budget.Registry:
		return max(grown, -grown) <= registrySlack
	}
	return grown == 0
}
