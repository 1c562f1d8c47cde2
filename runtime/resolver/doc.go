// Package resolver decides where a message goes next. It implements the 25 routing steps of docs/designs.md
// (route.go). A Resolver holds the routing tables: local listeners, cached registry entries, the transports to nodes
// and peers, and the policy.
//
// The resolver does no I/O and never waits. If it lacks information, the Route says what to ask for. A Resolver belongs
// to one core and is not safe for concurrent use.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package resolver
