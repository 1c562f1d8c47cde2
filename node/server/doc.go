// Package server embeds a node in a Go program: relay, registry, rooms, queues and topics, all client protocols,
// logins, TLS and metrics. It is what hyroute serve runs. Start with [Start] and [Config]; docs/node.md is the
// introduction. An [Acceptor] adds a protocol. [Export] and [Import] copy the stored data of a stopped node.
package server

// Structure
//
// A Server holds the parts that last as long as the node: listeners, relay, authenticator and storage. The type
// queues holds the broker, its journal and the protocol servers, which run on only one node of a domain, the queue
// owner. In a cluster, the owner is the node that holds a lease. The other nodes forward connections to it through
// their gateway, and exchange heartbeats and relayed frames over the mesh.
//
// Concurrency
//
// Server.owner has one goroutine, which stops and reopens the queues after a storage failure or a failover. Other
// goroutines load the current queues from an atomic pointer, which is nil while this node does not own them.
// Reload replaces the settings atomically. Server.reloading serializes reloads with each other, and with putting newly
// loaded queues into service.
