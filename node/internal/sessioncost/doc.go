// Package sessioncost charges the sessions of a node's own runtimes to the memory budget.
//
// A session begins with its first message, which is too late to refuse it. So a service reserves the lanes on which it
// may later send when it admits a client, and the runtime charges only for the other sessions.
package sessioncost
