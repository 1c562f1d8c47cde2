// Package queuestats has the figures that the broker reports for a queue, and that listings show.
package queuestats

import "time"

// Figures say why a queue has the length that it has. A topic has only the Bytes of its retained message.
type Figures struct {
	Delayed  int // the waiting messages that are not to be delivered yet
	Retrying int // those of them that have failed

	Bytes       int // the size of all messages, as broker.Settings.Bytes counts it
	MemoryBytes int // the part that is in memory

	Oldest  time.Duration // the age of the oldest message, apart from scheduled ones
	In, Out float64       // messages per second; a message is out once it has left for any reason

	Failed           uint64 // the dead letters that have left since the broker started
	TakesDeadLetters bool   // dead letters have arrived here
}
