// Package origins decides which web pages may use a node, over WebSocket and over the HTTP API. [Allowed] applies a
// list of origins. The other functions protect a node that is meant for one computer, and has no such list. The package
// keeps no state.
package origins
