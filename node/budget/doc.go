// Package budget bounds the memory that a node holds for its clients. Queues, retained messages, subscriptions and the
// registry all reserve from one [Budget]. As it fills, the largest holders are refused first, so a client that floods
// the node does not lock out the others. Idle state leaves room for traffic, and caches use only what is free.
//
// A Budget uses only atomic counters, so callers may hold any lock. An [Account] tracks the share of one holder under
// its own mutex.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package budget
