// Package drops counts the messages that a node discards, and logs them at a limited rate.
//
// A [Counter] keeps a total for each [Reason] under one mutex. Log lines are written by timer goroutines or by Flush,
// without that mutex, so Add never waits for the logger.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package drops
