// Package cluster is the engine of a node that shares its domain with other nodes. It carries subscriptions over core
// NATS, and keeps the registry in a JetStream key-value bucket (docs/cluster.md).
//
// Join returns a Member. The Member's store reads from an in-memory replica of the registry, writes to the bucket with
// compare-and-set, and broadcasts each change over the mesh. One follower goroutine polls the bucket for changes that
// the mesh missed. The replica and the bus each have a mutex, and the registry's observer runs under the replica's.
// Local writes to the same name are serialized by store.writing.
package cluster
