// Package clientid has the rules for the texts that identify a client: its user and its remote address.
package clientid

import (
	"fmt"
	"net/netip"
	"strings"
	"unicode"
)

// MaxUserBytes is the length of the longest user ID.
const MaxUserBytes = 256

// CheckUser returns an error unless a token may name this user. origin tells the error where the ID was found.
func CheckUser(user, origin string) error {
	if user == "" || len(user) > MaxUserBytes || strings.ContainsFunc(user, unicode.IsControl) {
		return fmt.Errorf("the user (%s) must have 1 to %d bytes and no control characters", origin, MaxUserBytes)
	}
	return nil
}

// Source reduces host:port to what one client is likely to control: an IPv4 address or an IPv6 /64. Anonymous clients
// with the same source count as one user.
func Source(remote string) string {
	at, err := netip.ParseAddrPort(remote)
	if err != nil {
		return remote
	}
	ip := at.Addr().Unmap()
	if ip.Is4() {
		return ip.String()
	}
	return netip.PrefixFrom(ip, 64).Masked().String()
}

// workerPrefix starts the remote address of a worker's object. No network address has this prefix.
const workerPrefix = "worker/"

// WorkerRemote is the remote address of a connection that the node made to an authenticated worker's object.
func WorkerRemote(name string) string { return workerPrefix + name }

// ObjectAt returns the name that WorkerRemote was given, or "" for a network address.
func ObjectAt(remote string) string {
	if name, ok := strings.CutPrefix(remote, workerPrefix); ok {
		return name
	}
	return ""
}
