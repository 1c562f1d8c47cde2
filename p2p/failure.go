package p2p

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// Failure says why a direct connection could not be made. The cause is a guess from the ICE candidates of both sides.
type Failure struct {
	// Cause is refused, no-answer, no-stun, no-turn, address-family, udp-blocked, turn-failed, same-nat,
	// symmetric-nat or large-packets. More may be added.
	Cause     string `json:"cause"`
	Text      string `json:"text"`      // the cause and its remedy, for people
	TURNHelps bool   `json:"turnHelps"` // a node with --turn would probably make the connection possible
}

// evidence holds the observations of one attempt from which diagnose infers a cause.
// web/src/transport/direct-failure.ts applies the same rules.
type evidence struct {
	refused, answered bool
	servers           []string // URLs of STUN and TURN servers
	relayOnly         bool
	pathFound         bool // ICE's checks, which are small packets, have passed
	local, remote     candidates
}

func (e *evidence) diagnose() *Failure {
	hasTURN := slices.ContainsFunc(e.servers, func(url string) bool { return strings.HasPrefix(url, "turn") })
	local := e.local.ofKind("srflx", "relay")
	remote := e.remote.ofKind("srflx", "relay")
	switch {
	case e.refused:
		return failure("refused", false, "the peer has no WebRTC, has accepted no message from this runtime, "+
			"or its options, policy or limits forbid the connection")
	case !e.answered:
		return failure("no-answer", false, "the peer did not answer; it may be offline or asleep")
	case e.pathFound:
		return failure("large-packets", false,
			"small packets passed, but the handshake did not; the path probably drops large packets, so check its MTU")
	case e.relayOnly && !hasTURN:
		return failure("no-turn", true, "only TURN is allowed, and no TURN server is set")
	case len(e.servers) == 0:
		return failure("no-stun", true, "no STUN server is set, so only one network is reached; try --stun on the node")
	case e.local.otherFamily(e.remote), local.otherFamily(remote):
		return failure("address-family", false, "one side has only IPv4 and the other only IPv6")
	case len(local) == 0 && len(remote) == 0:
		return failure("udp-blocked", false,
			"neither side got an answer from a STUN or TURN server, so suspect the server; run hyroute check-turn")
	case len(local) == 0:
		return failure("udp-blocked", false,
			"the peer found its public address, but no server answered here; this network may block UDP")
	case len(remote) == 0:
		return failure("udp-blocked", false,
			"the peer found no public address; its network blocks UDP, or it has no STUN server")
	case hasTURN && len(local.ofKind("relay")) == 0:
		return failure("turn-failed", false, "the TURN server gave no address; hyroute check-turn tells why")
	case hasTURN || len(remote.ofKind("relay")) > 0:
		return failure("turn-failed", false,
			"no packet passed through TURN; check --turn-ip, and that the --turn-ports are open")
	case slices.ContainsFunc(local, func(c candidate) bool { return remote.hasIP(c.ip) }):
		return failure("same-nat", true, "both sides are behind one NAT, which lets no packet pass between them")
	}
	return failure("symmetric-nat", true,
		"both sides have a public address, but no packet passed; one is probably behind a symmetric NAT or a firewall")
}

func failure(cause string, turnHelps bool, text string) *Failure {
	switch {
	case turnHelps:
		text += " (--turn on the node would help)"
	case cause != "turn-failed":
		text += " (--turn on the node would not help)"
	}
	return &Failure{Cause: cause, Text: text, TURNHelps: turnHelps}
}

// candidate is an ICE candidate with an IP address.
type candidate struct {
	kind string // host, srflx, prflx or relay
	ip   netip.Addr
	port string
}

type candidates []candidate

// candidateLine matches an ICE candidate, both in a session description and in the JSON of a candidate signal.
var candidateLine = regexp.MustCompile(`candidate:\S+ \d+ \S+ \d+ (\S+) (\d+) typ (\w+)`)

// with returns list plus the candidates in signal. It skips mDNS names and link-local addresses, which say nothing
// about the network. A full list evicts its oldest host candidate, or else its oldest candidate.
func (list candidates) with(signal string) candidates {
	for _, match := range candidateLine.FindAllStringSubmatch(signal, -1) {
		ip, err := netip.ParseAddr(match[1])
		c := candidate{kind: match[3], ip: ip, port: match[2]}
		if err != nil || ip.IsLinkLocalUnicast() || slices.Contains(list, c) {
			continue
		}
		if len(list) == maxCandidates {
			oldest := max(0, slices.IndexFunc(list, func(c candidate) bool { return c.kind == "host" }))
			list = slices.Delete(list, oldest, oldest+1)
		}
		list = append(list, c)
	}
	return list
}

func (list candidates) ofKind(kinds ...string) candidates {
	return slices.DeleteFunc(slices.Clone(list), func(c candidate) bool { return !slices.Contains(kinds, c.kind) })
}

func (list candidates) hasIP(ip netip.Addr) bool {
	return slices.ContainsFunc(list, func(c candidate) bool { return c.ip == ip })
}

// otherFamily reports whether both lists have addresses, but none of the same IP version.
func (list candidates) otherFamily(other candidates) bool {
	for _, c := range list {
		if slices.ContainsFunc(other, func(o candidate) bool { return o.ip.Is4() == c.ip.Is4() }) {
			return false
		}
	}
	return len(list) > 0 && len(other) > 0
}
