// Package rooms keeps the member lists of rooms, fans out their messages (docs/internals/room-protocol.md), and serves
// their logs. Membership and messages are held only in memory: after a restart, members join again and resend what was
// not delivered. Logs are stored by package roomlog. StartLogs serves them to runtimes, and APILogs to callers of the
// HTTP API, which use a room without joining it.
//
// A Service holds the rooms. A room encodes each batch of messages or event once, as an entry, and queues it in the
// memberFeed of each recipient, from which package feed sends it. The gate checks identities and permissions.
//
// In a cluster, rooms are hashed into partitions. Each node's Cluster runs a Service, and the coordinator on the queue
// owner assigns the partitions to those services (docs/internals/room-partitions.md).
//
// Service.mu guards all rooms, members, feeds, entries and partitions of a service. Cluster.control is taken before it,
// and coordinator.mu may be taken while it is held. The logService has its own lock, and does not use Service.mu.
package rooms
