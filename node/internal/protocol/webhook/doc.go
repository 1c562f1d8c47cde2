// Package webhook posts the messages of queues and topics to the URLs in a node's configuration, signed as Standard
// Webhooks specifies (docs/backends.md). A webhook is an ordinary consumer: the broker stores its messages, counts
// their attempts and creates the dead letters.
//
// The Service keeps one hook for each Config, under Service.mu. Each hook has a goroutine that runs its dispatcher and
// owns the dispatcher's state. The broker passes deliveries to that goroutine under dispatcher.mu. Each HTTP request
// runs in its own goroutine, and returns its job through a channel.
package webhook
