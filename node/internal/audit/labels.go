// Package audit has the labels under which a node logs and counts the clients that it refuses or removes.
package audit

// The permissions of a refusal, besides those of destinations.Use.
const (
	PermissionLogin    = "login"
	PermissionRegister = "register"
	PermissionMessage  = "message"
)

// JoinPermissions says what a join needs, both to the client and in the log.
const JoinPermissions = "send and consume, or observe"

// The reasons for which a connection is removed.
const (
	RemovedLost = "lost" // the client has stopped answering
	RemovedSlow = "slow" // the client has not read what was sent to it
)
