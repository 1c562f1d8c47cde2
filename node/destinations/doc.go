// Package destinations resolves the names that clients of any protocol use to queues and topics, checks permissions,
// and creates missing addresses where that is allowed. It also defines the node's [Config], including each [User] and
// its permissions.
//
// A [Resolver] turns a [Request] into a [Resolution]. A [Guard] lets the broker check a consumer's permissions again
// when they change. Both get their answer from Resolver.decide.
//
// The Resolver keeps the parsed configuration as an immutable value behind an atomic pointer, so reading it takes no
// lock. Resolver.creating serializes address creation and reloads, and is held during calls to the broker. The package
// starts no goroutines.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package destinations
