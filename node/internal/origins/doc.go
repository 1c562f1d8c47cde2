// Package origins decides which web pages may use a node, over WebSocket and over the HTTP API. It checks the Origin
// header, and keeps no state.
package origins
