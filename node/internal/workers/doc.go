// Package workers connects a node to the Durable Objects of edge workers. An object can hibernate only on a socket that
// it accepted, so the node dials the object when one of its names is needed (docs/cloudflare.md).
//
// A [Dialer] has one pool for each configured worker. The pool runs a goroutine for each object, which dials and
// redials it. While the object is connected, a proxy forwards messages between its socket and an in-memory socket to
// the node. Dialer.mu guards the configuration and the set of pools. It is taken before pool.mu, which guards a pool's
// objects.
//
// An object that subscribes, consumes or is in a room says that it is listening. The Dialer keeps such objects
// connected, and a [Store] has their names for the next start and for the other nodes. While such an object is being
// dialled or starts, the node excuses its absence. An operator can remove one, which the Store keeps too.
package workers
