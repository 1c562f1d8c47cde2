// Package httpapi lets a backend send to clients, queues, topics and rooms with plain HTTP calls (docs/http-api.md).
//
// The Front on any node of a cluster accepts a call. The Service on the node that owns the queues serves it, so that
// one table holds all Idempotency-Keys; other nodes reach it through a Forwarder.
//
// A call belongs to the goroutine of its HTTP request. Calls share two tables, each with its own lock: the callerTable
// caches a login and a runtime for each token, and the keyTable holds the outcomes of calls with an Idempotency-Key.
// Service.Run expires the entries of both.
package httpapi
