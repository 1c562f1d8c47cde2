// Package natsconn connects a node to NATS with JetStream: to a server embedded in the process, alone or as a member
// of a cluster, or to an external cluster.
//
// Embedded starts a Server, whose Connect method returns a Conn, as does External.Connect. A Server has two goroutines:
// one restarts NATS after a failed write, and one runs the FileCheck. Server.restarting serializes restarts and Close.
// On a cluster member, the goroutine that calls Replicas.Run owns the state of the replica checks, and publishes their
// result atomically.
package natsconn
