// Package reroute moves a node's connections, and the leaders of its streams, away from an external NATS server that
// has lost a link to another.
//
// NATS passes a message over one route at most. So the clients of two servers without a link do not hear each other,
// while those of a third hear both.
//
// One goroutine calls Rerouter.Run, which compares what each server receives. Any goroutine may call Suspect.
package reroute
