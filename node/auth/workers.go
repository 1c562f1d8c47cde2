package auth

import "strings"

// workerRemotePrefix starts the remote address of a worker's object. No network address has this prefix.
const workerRemotePrefix = "worker/"

// WorkerRemote is the remote address of a connection that the node made to an authenticated worker's object.
func WorkerRemote(name string) string { return workerRemotePrefix + name }

// objectAt returns the name that WorkerRemote was given, or "" for a network address.
func objectAt(remote string) string {
	if name, ok := strings.CutPrefix(remote, workerRemotePrefix); ok {
		return name
	}
	return ""
}
