// Package broker implements the queues and topics of a node. A queue delivers each message to one consumer; a topic
// delivers each message to every matching subscription. The protocol front ends, such as node/internal/protocol/native, node/internal/protocol/stomp and
// node/internal/protocol/mqtt, call the broker, and node/destinations resolves names and permissions for them.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
//
// # Main types
//
// [Broker] is the interface, and package brokertest is its conformance suite. [Memory] is the implementation. Despite
// its name, Memory is also the durable broker: [Memory.Restore] attaches a journal to it. Its addresses, queues and
// bindings are in type tables. The budget, the journal and the counters are in type resources, which is all that most
// parts of a queue get of the broker.
//
// An [Address] is anycast (it has a queue) or multicast (it is a topic). A subscription is a [Queue] whose bindings
// select topics. A named queue, written address::queue, is an additional queue of an address. A [Consumer] grants
// credit, and its [Receiver] gets one [Delivery] for each unit of credit. The consumer holds a delivery until it
// settles it, that is, accepts, returns or rejects it.
//
// # The path of a publish
//
//  1. On a durable broker, Send, SendAll, Commit and Stage open a journal group, so that their changes are stored
//     atomically (durable.go). A batch of several operations is checked as a whole first (commit.go).
//  2. tables.send looks up the address (send.go). For a queue, put checks the limits and adds the message.
//  3. For a topic, matchTopic finds the subscriptions (topic_match.go), admitPublish decides whether to refuse the
//     publisher (publish_admission.go), and topicMatch.fanOut offers the message to each subscription.
//  4. In each queue, a placement charges the message to the queue's limits, the memory budget and a user's storage
//     quota, and writes it to the journal (placement.go). The message then waits in the backlog (backlog.go). A long
//     backlog of a stored queue is paged out to disk (paging.go).
//  5. The dispatcher chooses a consumer (dispatch.go), and unacked tracks the delivery until it is settled.
//
// No step may cost more because a queue holds more. node/internal/tests/worktest counts the work of each.
//
// Changes take effect in memory before they are stored. See [Broker.Sync] for what that requires of a front end.
//
// # Locks and goroutines
//
// Locks are taken in this order:
//
//  1. diskSpace.mu serializes the removal of expired messages when the disk is full.
//  2. Memory.multiQueue is held by any operation that locks more than one queue at a time.
//  3. tables.mu, "the broker's lock", guards the tables of addresses, queues and bindings.
//  4. history.mu guards the history of a filter. A publish holds those of its filters while it reaches subscriptions.
//  5. queue.mu, "the queue's lock", guards one queue and its parts. retainedIndex.mu guards the retained messages.
//
// The broker has no long-running goroutine. Most work runs on the caller's goroutine, and the broker's owner calls
// [Memory.Sweep] and [Memory.AdvanceRates] periodically. Timers and short-lived goroutines handle delays, redelivery
// backoff, dead-letter retries, disk reads, long searches and the deletion of large queues; they take the queue's lock
// like any caller. Receivers are called with the queue's lock held, so they must not block or call the broker.
package broker
