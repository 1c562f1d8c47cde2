// Package events publishes the node's events on the topics under $SYS.events (docs/backends.md).
//
// The Publisher runs on the queue owner. It stores what it has announced in the same journal record as the event, and
// compares that state with what its Sources report. A crash therefore neither loses nor repeats an event, and a full
// disk only delays events. A full subscription misses events, and gets a notice from the broker instead.
//
// The goroutine of Publisher.Run owns the presenceTracker and the outbox. Other goroutines report to it through the
// inbox and the logTracker, each of which has its own lock. Members runs on every node, and shares the node's room
// members with the cluster.
package events
