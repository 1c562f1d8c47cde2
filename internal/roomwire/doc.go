// Package roomwire defines the messages between room members and the node (docs/internals/room-protocol.md).
//
// Request, Answer and Event are the JSON control messages. A Packet carries a member's batches of messages, and a Feed
// carries batches and events from the node. LogRequest, LogAnswer and LogBatch belong to the room's stored log. Secret,
// Sealer and Opener encrypt a room end to end. A Secret is safe for concurrent use; a Sealer or an Opener is not.
package roomwire
