// Package hyroute is a message router and broker, with clients for Go and JavaScript. This package has no code.
// Applications use these four:
//
//   - [github.com/hyroute/hyroute/host] is the client. Start there.
//   - [github.com/hyroute/hyroute/identity] creates and stores a client's key.
//   - [github.com/hyroute/hyroute/node/server] embeds a node in a program.
//   - [github.com/hyroute/hyroute/node/auth] signs login tokens.
//
// The client's type is host.Runtime. The packages under runtime/ are something else: the routing core, which each
// client drives, and which JavaScript loads as WebAssembly.
//
// Types that the four packages use in their APIs are supported with them. The module's other packages keep working, but
// are not meant for applications. docs/go.md is the introduction.
package hyroute
