// Package sendbatch lets the command send many messages to a queue, topic or log at once. The node takes them in
// order, and stops at the first that it refuses. Separate requests cannot do that: one would overtake a refused one.
// Package host has no public call for it.
package sendbatch
