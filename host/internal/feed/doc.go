// Package feed is the client's end of the node's feeds (docs/internals/feeds.md). A [Socket] takes the packets that the
// node writes straight to the socket. A [Receiver] joins them with those from the session, for topics and logs.
package feed
