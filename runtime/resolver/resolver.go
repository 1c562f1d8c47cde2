package resolver

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/policy"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// Resolver holds the routing tables and makes routing decisions from them. Create one with New.
type Resolver struct {
	self    address.Address
	numbers Numbers
	now     uint64
	direct  bool            // the host supports direct connections
	domains map[string]bool // domains whose nodes may be used without a rule
	local   listeners
	entries entries
	nodes   map[string]uint64 // stubs by domain
	peers   map[address.Address]PeerStub
	route   Route // the result of the last decision
	last    decision
	sender  address.Address // the last address that Ours accepted

	rules         *policy.Set
	policyChanges uint64 // counts changes to the rules, the clock and the application's answers
	wall          uint64 // local wall-clock time at wallAt
	wallAt        uint64
	admitted      incomingDecision
	answers       []*answer
	answerChanges snapshot.List
	lastAnswer    uint64 // key of the newest answer
}

// PeerStub describes the direct connection to a runtime.
type PeerStub struct {
	Stub uint64
	Live bool // the connection is validated and may carry traffic
}

// New returns the resolver of runtime self, which may use the nodes of its own domain and of domains. direct says
// whether the host supports direct connections. seed keys a hash table and affects no result.
func New(self address.Address, domains []string, direct bool, seed uint64, numbers Numbers) *Resolver {
	r := &Resolver{
		self: self, numbers: numbers, direct: direct,
		domains: map[string]bool{self.Domain(): true},
		local:   listeners{at: map[address.Address]uint64{}},
		entries: newEntries(seed),
		nodes:   map[string]uint64{},
		peers:   map[address.Address]PeerStub{},
	}
	for _, d := range domains {
		r.domains[d] = true
	}
	return r
}

// Advance sets the current time. Time never moves backwards.
func (r *Resolver) Advance(now uint64) { r.now = max(r.now, now) }

// Self returns the URL of this runtime.
func (r *Resolver) Self() address.Address { return r.self }

// SetNode records the transport that connects to a domain's node.
func (r *Resolver) SetNode(domain string, stub uint64) { r.nodes[domain] = stub }

// Node returns the transport to a domain's node, or 0 if none is deployed.
func (r *Resolver) Node(domain string) uint64 { return r.nodes[domain] }

// SetPeer records the direct connection to a runtime. The zero PeerStub removes it.
func (r *Resolver) SetPeer(runtime address.Address, p PeerStub) {
	r.last = decision{}
	if p == (PeerStub{}) {
		delete(r.peers, runtime)
		return
	}
	r.peers[runtime] = p
}
