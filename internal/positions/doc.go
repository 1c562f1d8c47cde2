// Package positions lets a non-durable subscription continue at any node, from where its client has stopped
// (docs/internals/positions.md). It has what clients and nodes share.
package positions
