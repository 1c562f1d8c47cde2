package icecheck

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/pion/stun/v4"
)

// A Failure says why a server does not work.
type Failure struct {
	// Cause is bad-url, unknown-host, unreachable, certificate, no-answer, wrong-source, credentials, quota, full,
	// address-family, refused, bad-answer, private-relay or no-data. More may be added.
	Cause  string `json:"cause"`
	Text   string `json:"text"`
	Remedy string `json:"remedy"`
}

func badURL(why string) *Failure {
	return &Failure{"bad-url", why, "Correct the URL in --ice or turnServers."}
}

func unknownHost(name string) *Failure {
	return &Failure{"unknown-host", "this computer finds no address for " + name, "Check the name and its DNS records."}
}

func cannotConnect(err error) *Failure {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return &Failure{"certificate", err.Error(), "Give the server a trusted certificate for the name in its URL."}
	}
	return &Failure{"unreachable", err.Error(),
		"Check that the server listens there, and that this computer has a route to it."}
}

func wrongSource(asked, answered netip.AddrPort) *Failure {
	return &Failure{"wrong-source",
		fmt.Sprintf("a packet to %s was answered from %s, and a NAT drops such an answer", asked, answered),
		"Make the server listen and relay on the address that clients use. If it is a node, upgrade it."}
}

func privateRelay(relayed netip.AddrPort) *Failure {
	return &Failure{"private-relay", fmt.Sprintf("the server gave the address %s, which is not public", relayed),
		"Tell the server its public address: --turn-ip, or coturn's external-ip."}
}

func noData(path, direction string) *Failure {
	remedy := "Open the relayed UDP ports (--turn-ports, or coturn's min-port to max-port) in the server's firewall, " +
		"and check that this network lets UDP out to them."
	if path == BetweenAllocations {
		remedy = "Check that the server can send to its own relayed address and ports."
	}
	return &Failure{"no-data", "the server gave an allocation, but no data passed " + direction, remedy}
}

// codeOf returns the code with which a server has refused a request, or 0.
func codeOf(err error) stun.ErrorCode {
	if refusal, ok := errors.AsType[*stun.TurnError](err); ok {
		return refusal.ErrorCodeAttr.Code
	}
	return 0
}

// explain returns the failure for the error of a request.
func (a *attempt) explain(c *client, err error) *Failure {
	code := codeOf(err)
	switch {
	case code == stun.CodeUnauthorized, code == stun.CodeWrongCredentials:
		return refusedCredentials(a.server.Username)
	case code == stun.CodeAllocQuotaReached:
		return &Failure{"quota", "the server's quota of allocations is used up (486)",
			"See the server's log for the quota, and for who uses it."}
	case code == stun.CodeInsufficientCapacity:
		return &Failure{"full", "the server has no free port, or cannot open one (508)",
			"Widen --turn-ports, or coturn's min-port to max-port. The server's log gives the cause."}
	case code == stun.CodeAddrFamilyNotSupported:
		return &Failure{"address-family", "the server does not relay in this IP version (440)",
			"Give the server a relay address of this version."}
	case code != 0:
		return &Failure{"refused", "the server refused: " + err.Error(), "See the server's log."}
	case errors.Is(err, stun.ErrAttributeNotFound):
		return &Failure{"bad-answer", "the server's answer is incomplete",
			"Check that the URL names the right kind of server, and that a TURN server asks for credentials."}
	case c.udp != nil && c.udp.stray.Load() != nil:
		return wrongSource(a.address, *c.udp.stray.Load())
	}
	return &Failure{"no-answer", "no answer from " + a.address.String(), fmt.Sprintf(
		"Check that the server runs at this address (--turn-ip), and that the firewalls at both ends pass %s port %d.",
		strings.ToUpper(a.uri.Proto.String()), a.address.Port())}
}

func refusedCredentials(user string) *Failure {
	failure := &Failure{Cause: "credentials", Text: "the server refused the credentials"}
	until, _, _ := strings.Cut(user, ":")
	seconds, err := strconv.ParseInt(until, 10, 64)
	switch {
	case err != nil:
		failure.Remedy = "Check the user and the password in --ice. A shared secret goes in --ice-secret instead."
	case time.Unix(seconds, 0).Before(time.Now()):
		failure.Text += ", which expired at " + time.Unix(seconds, 0).UTC().Format(time.RFC3339)
		failure.Remedy = "Check the node's clock."
	default:
		failure.Remedy = "Give the node and the server the same secret (--ice-secret), and check their clocks. " +
			"With --turn, each node needs its own address."
	}
	return failure
}
