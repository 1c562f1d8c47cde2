// Package host is hyroute's client for Go programs. It sends messages, requests and streams to other programs, joins
// rooms, and uses a node's queues and topics.
//
//	me, err := host.Connect(ctx, "ws://localhost:8080/ws", host.Options{Name: "alice"})
//	...
//	err = me.Send(ctx, "bob", "hello") // nil: bob's listener has it
//	for message := range me.Messages(ctx) {
//		fmt.Println(message.From, message.Text(), message.Path)
//	}
//
// The first message goes through the node's relay at once. Traffic then moves to a direct WebRTC connection, and back
// if that fails, without losing, repeating or reordering a message.
//
// Start with [Connect], which returns a [Runtime]. An [Endpoint] is one of the runtime's addresses, and receives each
// [Message]. A [Draft] is a message to send, and [Sent] has its outcome. [Room], [Queue] and [Topic] are the ways to
// reach groups of programs. A failed call returns an [Error]. docs/go.md is the introduction.
//
// The methods of a Runtime are safe for concurrent use. Listeners run on their own goroutines, outside the event loop.
package host

// Goroutines and locks
//
// The core (machine.Machine) makes all routing decisions, and an event loop (type loop) feeds it events and carries out
// its effects. One goroutine at a time owns the loop, so the core and the loop's parts, such as outbox, deliveries and
// transports, need no locks. Other goroutines reach them by adding inputs to the inbox, whose mutex also guards the
// ownership. The owner is usually the loop's own goroutine. Without Options.Store and Options.Trace, a goroutine that
// sends, receives or reads from the network may run an idle loop itself.
//
// Messages go from the loop to the listeners through each endpoint's mailbox. The mailbox has its own mutex, as do the
// other types that are shared with the loop, such as Sent, nodeTable and watchers. The lock order on the receiving side
// is receiver.mu, workerTable.mu, mailbox.mu, inbox.mu. docs/internals/runtime.md lists the loop's parts.
