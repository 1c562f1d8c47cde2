// Package serving marks a runtime as part of a node. Such a runtime has sessions with all of the node's clients, so the
// node's memory budget limits it, and no fixed table does.
package serving
