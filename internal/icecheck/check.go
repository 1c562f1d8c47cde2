package icecheck

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/pion/stun/v4"
)

// maxAddresses is how many addresses of one host name are tried.
const maxAddresses = 8

// A Server is an entry of the list that a node gives its clients.
type Server struct {
	URLs       []string
	Username   string
	Credential string
}

// A Result says how one URL has worked at one address of its host.
type Result struct {
	URL     string `json:"url"`
	Kind    string `json:"kind"`              // stun or turn; empty if the URL is invalid
	Address string `json:"address,omitempty"` // of the server
	OK      bool   `json:"ok"`

	Mapped  string   `json:"mapped,omitempty"`  // this computer's address as the server sees it
	Relayed string   `json:"relayed,omitempty"` // the address of the allocation
	Path    string   `json:"path,omitempty"`    // ThroughPort or BetweenAllocations, if data has passed
	RTT     float64  `json:"rttMs,omitempty"`   // of the relayed data, or else of the STUN request
	Note    string   `json:"note,omitempty"`    // what could not be tried
	Failure *Failure `json:"failure,omitempty"`
}

// The paths that the data can take.
const (
	ThroughPort        = "relayed-port"    // between an allocation and a plain socket
	BetweenAllocations = "two-allocations" // both on the same server
)

// Check tries each URL at each address of its host, all at the same time, and waits up to timeout for each answer.
// It returns at least one result for each URL, in the order of the URLs.
func Check(ctx context.Context, servers []Server, timeout time.Duration) [][]Result {
	var attempts []attempt
	for _, server := range servers {
		for _, url := range server.URLs {
			attempts = append(attempts, attempt{server: server, timeout: timeout, result: Result{URL: url}})
		}
	}
	results := make([][]Result, len(attempts))
	var group sync.WaitGroup
	for i, a := range attempts {
		group.Go(func() { results[i] = a.atEachAddress(ctx) })
	}
	group.Wait()
	return results
}

// An attempt tries one URL at one address.
type attempt struct {
	server  Server
	timeout time.Duration
	uri     *stun.URI
	address netip.AddrPort
	result  Result
}

func (a attempt) atEachAddress(ctx context.Context) []Result {
	ips, failure := a.resolve(ctx)
	if failure != nil {
		a.result.Failure = failure
		return []Result{a.result}
	}
	results := make([]Result, len(ips))
	var group sync.WaitGroup
	for i, ip := range ips {
		one := a
		one.address = netip.AddrPortFrom(ip.Unmap(), uint16(a.uri.Port))
		group.Go(func() {
			one.result.Address = one.address.String()
			one.result.Failure = one.run(ctx)
			one.result.OK = one.result.Failure == nil
			results[i] = one.result
		})
	}
	group.Wait()
	return results
}

// resolve parses the URL, and returns the addresses of its host.
func (a *attempt) resolve(ctx context.Context) ([]netip.Addr, *Failure) {
	uri, err := stun.ParseURI(a.result.URL)
	if err != nil || uri.Port < 1 || uri.Port > 65535 {
		return nil, badURL("it is not a STUN or TURN URL")
	}
	a.uri = uri
	a.result.Kind = "stun"
	if uri.Scheme == stun.SchemeTypeTURN || uri.Scheme == stun.SchemeTypeTURNS {
		a.result.Kind = "turn"
	}
	if uri.IsSecure() && uri.Proto == stun.ProtoTypeUDP {
		return nil, badURL("browsers do not support turns: over UDP")
	}
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", uri.Host)
	if err != nil {
		return nil, unknownHost(uri.Host)
	}
	slices.SortFunc(ips, netip.Addr.Compare)
	ips = slices.Compact(ips)
	return ips[:min(len(ips), maxAddresses)], nil
}

func (a *attempt) run(ctx context.Context) *Failure {
	c, failure := a.connect(ctx)
	if failure != nil {
		return failure
	}
	defer c.close()
	if a.result.Kind == "stun" {
		_, failure = a.bind(ctx, c)
		return failure
	}
	return a.relay(ctx, c)
}

// bind asks the server for this computer's address.
func (a *attempt) bind(ctx context.Context, c *client) (netip.AddrPort, *Failure) {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	start := time.Now()
	mapped, err := c.bind(ctx)
	if err != nil {
		return mapped, a.explain(c, err)
	}
	a.result.Mapped = mapped.String()
	a.result.RTT = milliseconds(time.Since(start))
	return mapped, nil
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
