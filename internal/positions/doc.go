// Package positions lets a plain subscription continue at any node, from where its client has stopped
// (docs/internals/positions.md). It has what clients and nodes share.
package positions
