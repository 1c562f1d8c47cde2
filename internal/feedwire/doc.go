// Package feedwire encodes the packets of a node's feeds, and the client's reports (docs/internals/feeds.md).
package feedwire
