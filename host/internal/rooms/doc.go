// Package rooms is the client of rooms (docs/internals/room-protocol.md).
//
// A Client is the layer of one runtime, and has a Membership for each room that it has joined. A membership's State
// consists of the Roster (member list and incoming messages), the Publisher (outgoing messages) and the Queue of unread
// events. State and its parts do no I/O and no locking. Membership does the I/O, and Membership.monitor guards the
// State.
//
// Each membership has three long-lived goroutines: registration.run joins and polls the node, registration.watchLogin
// detects a refused login, and Membership.sendPackets posts packets. Client.mu guards the set of memberships, and may
// be held while a membership's monitor is locked. The locator has its own mutex. Package stored implements the room's
// log.
package rooms
