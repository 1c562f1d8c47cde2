// Package feed carries ordered streams of records from a node to its clients (docs/internals/feeds.md). Rooms,
// non-durable subscriptions and log followers each supply a [Source].
//
// A [Feed] cuts its source's records into numbered packets. It writes them straight to the client's socket, which is
// cheap but guarantees nothing, and repeats them in the client's session after any doubt. A [Feeder] sends the packets
// of one service's feeds in rounds. A late round makes fuller packets, so load lowers the cost of each record.
//
// The service's lock guards its feeds, and is held in all calls to and from them unless a comment says otherwise.
// Feeder.posting is taken before that lock. Connection.mu, and then Feeder.mu, may be taken while it is held.
package feed
