// Package spreadtest checks non-durable subscriptions in a cluster, where each subscriber's own node serves it.
package spreadtest
