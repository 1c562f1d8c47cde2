// Package topics opens the history of a filter for a non-durable subscription, at the queue owner or at the
// subscriber's own node (docs/internals/positions.md).
//
// An [Owner] has the histories, and decides where a subscriber may continue. Each node of a cluster has a [Mirror],
// whose link to the Owner copies the histories that its own subscribers need. At the owner, an outlet is the other end
// of that link. [Network] carries both directions, also between the two parts of one node.
//
// The broker calls an outlet and a link with a history's lock held, so neither calls the broker under the locks that
// those calls take.
package topics
