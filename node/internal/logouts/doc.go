// Package logouts stores the logouts of users and replicates them to every node of a cluster (docs/http-api.md).
// Package auth enforces them.
//
// Every node has a [Table], which copies the logouts from the cluster's mesh to package auth. The node that owns the
// queues also has a [Store], which creates logouts and writes them to the journal. Store.mu serializes those writes. A
// Table has no lock of its own. The caller runs the Run method of each on a goroutine.
package logouts
