// Package engine is the routing core: a deterministic state machine that the host drives by calling [Engine.Step].
// Step takes [Event] values and returns [Effect] values, which the host carries out. The core has no clock, source of
// entropy or I/O of its own, so the same events produce the same effects on every host.
//
// The package has no goroutines and no locks. The host owns the Engine and must not call it concurrently.
//
// # Parts
//
// Engine itself only dispatches events. Each task belongs to a part, a type that owns its state, its timers and its
// section of the snapshot:
//
//	outbox        tracks posted messages, their deadlines and their outcomes
//	router        sends a message along the route that the resolver chose
//	flightTable   counts the messages in sessions, to keep order when a route changes
//	routeLog      reports and explains routing decisions
//	lookupTable   runs registry lookups, and follows names that move between runtimes
//	registrar     maintains the local endpoints and their registry entries
//	nodeTable     maintains the connections to nodes
//	peerTable     maintains the direct connections to peers
//	inbox         admits or refuses incoming messages
//	senderTable   holds incoming messages until the registry confirms their sender
//	restartGrace  holds incoming messages while a restarted program registers its listeners
//	deliveries    tracks the messages that listeners have not yet acknowledged
//	policyGate    installs the policy, and holds messages while the application decides on them
//
// Parts call each other's methods and never access each other's fields, which structure_test.go enforces. They share
// env, which holds the clock, the resolver, the sessions, the timer queue and the job table. In addition, outbox,
// router and flightTable share the fields of message.
//
// # Terms
//
//   - A stub is a transport: a WebSocket to a node, or a direct connection to a peer.
//   - An entity is a name that has a registry entry. Its owner is the runtime that registered it.
//   - A plain message travels as JSON through a node, outside any session.
//   - A job is a numbered request whose answer carries the same number.
//   - A message is settled once its outcome has been reported to the host.
//   - A run lasts from one start of the program to its end. The next run can continue from a snapshot.
//
// # Guarantees
//
// Each of these guarantees has a test:
//
//   - Every posted message is settled exactly once.
//   - Every wait has a deadline that a Wake effect covers.
//   - No event makes Step fail or panic.
//   - Tables and queues are bounded, and report overflow.
//   - A back-end address never causes a registry query.
//   - An incoming message is delivered or refused, never forwarded.
//
// This package is not meant for applications. docs/go.md lists the supported packages.
package engine
