// Package stored is the client of a room's log (docs/stored-rooms.md). web/src/layers/rooms/stored has the same parts.
//
// A Log combines a writer, which numbers and uploads this member's entries, a reader for each call of Read, and a
// service, which sends requests to the node and retries them. New entries are also sent directly to the other members.
// An entry that arrives this way before it is read from the node is called "early". In a room with a secret, envelopes
// encrypts the items, and appendChain and freshness detect replayed or withheld entries.
//
// writer.monitor guards the pending entries and their uploads. A reader belongs to the goroutine that
// called Read, except for its early batches, which reader.mu guards. Log.mu guards the set of readers. The lock order
// is writer.monitor, Log.mu, and then reader.mu or pushes.monitor.
package stored
