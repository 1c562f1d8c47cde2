package host

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/url"
	"strings"
	"time"

	"github.com/pion/transport/v5"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/hostopts"
	"github.com/hyroute/hyroute/internal/machine"
	"github.com/hyroute/hyroute/p2p"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/stubs"
)

// ICEServer is a STUN or TURN server, with the fields of a browser's RTCIceServer.
type ICEServer = stubs.ICEServer

// Options configure a runtime. The zero value works.
type Options struct {
	// Name is the last part of the runtime's address, hyperty://<domain>/<name>, or a whole address. Empty: the
	// runtime's ID, which is derived from its key.
	Name string
	// Listener handles the messages to that address. nil: they wait for Receive, Messages or Listen.
	Listener Listener
	// Concurrency is ListenOptions.Concurrency for Listener and Runtime.Listen.
	Concurrency int
	// Token logs in at the runtime's own node. Access ends when it expires.
	Token string
	// TokenFunc replaces Token. It is called before each connection attempt, when two thirds of a token's lifetime
	// have passed, and when a join or subscription is forbidden (see FreshTokenWanted). A refresh does not interrupt
	// traffic, and failures are retried. A token of another user than the first counts as a failure.
	TokenFunc func(context.Context) (string, error)
	// Key is the runtime's identity. nil: the key in Store, or else a new one on each run.
	Key *identity.Key
	// Domain is the node's domain. It is required if that is neither the URL's host nor a parent of it. A node of
	// another domain is refused.
	Domain string
	// Nodes maps other domains to the WebSocket URLs of their nodes, so that their addresses can be reached.
	Nodes map[string]string
	// Encryption says when the messages that a node relays may be plaintext. Empty: only plain JSON is.
	Encryption Encryption
	// Pins bind names, or whole addresses, to runtimes, so that a node cannot substitute another runtime. A value is a
	// runtime's ID, URL or fingerprint. Pinned runtimes require encryption, unless Encryption is EncryptionOff.
	Pins map[string]string
	// NoDirect turns WebRTC off, so that all messages use the relay.
	NoDirect bool
	// ICEServers replaces the STUN and TURN servers that the node names. An empty, non-nil slice means none.
	ICEServers []ICEServer
	// TURNOnly sends all WebRTC traffic through TURN servers, so that peers do not learn this computer's IP addresses.
	TURNOnly bool
	// RelayOnly is an older name for TURNOnly. Unlike Draft.RelayOnly, it does not avoid WebRTC; NoDirect does.
	RelayOnly bool
	// ConnectionsPerPeer is the most WebRTC connections that a transfer to a distant peer uses, from 1 to 16. 0: 16.
	ConnectionsPerPeer int
	// Loopback limits direct connections to this computer. It is for tests and demonstrations without a network.
	Loopback bool
	// Policy is the routing policy, as for Runtime.SetPolicy. It applies from the first message.
	Policy string
	// Decide is called, in its own goroutine, when a rule's decision is "ask". It returns Yes or No, or for a path also
	// Upgrade, Wait, Only or Never. A nil function, or a minute without an answer, means No. One sender can cause 250
	// open questions.
	Decide func(Question) string
	// Module is the content of hyroute.wasm, to run the routing core under wazero. nil: the core that is linked in. The
	// memory of each runtime's instance can grow to 512 MiB.
	Module []byte
	// ModuleCache is a directory that caches the compiled Module. Damaged files in it are replaced. Empty: no cache. It
	// holds native code, so let no other user write to it. It may be deleted at any time.
	ModuleCache string
	// Trace receives a recording of the core's input and output, for hyroute replay.
	Trace io.Writer
	// Store is a directory for the key, pending messages and session state. The next run resumes from it, even after a
	// crash; see Runtime.Restored and docs/storage.md. Only one runtime can use it at a time. Empty: no storage.
	//
	// With a store, a message is acknowledged when its listener returns, or at the next Receive or Close. Only a
	// message that was being handled at a crash is delivered again.
	Store string
	// SyncStore syncs each write to disk, so that the store also survives a power failure.
	SyncStore bool
	// Dial opens TCP connections to nodes, like net.Dialer.DialContext. nil: the system's network.
	Dial stubs.DialFunc
	// PeerNet creates the sockets of direct connections. nil: the system's network.
	PeerNet transport.Net
	// Clock returns the current time. nil: time.Now.
	Clock func() time.Time

	// Internal is for this module's own packages. Leave it zero.
	Internal hostopts.Connect

	// open, if set, creates the core. Tests use it to supply their own.
	open func(engine.Config) (machine.Machine, []engine.Effect, error)
}

// newCore starts a new core, and returns it with its initial effects.
func (o *Options) newCore(c engine.Config) (machine.Machine, []engine.Effect, error) {
	switch {
	case o.open != nil:
		return o.open(c)
	case o.Module != nil:
		return machine.Module(o.Module, c, machine.Options{CacheDir: o.ModuleCache})
	}
	return machine.Linked(c)
}

// check validates the options and normalises the URLs in a copy of Nodes.
func (o *Options) check() error {
	if o.Token != "" && o.TokenFunc != nil {
		return badOption("set either Token or TokenFunc, not both")
	}
	if o.ConnectionsPerPeer < 0 || o.ConnectionsPerPeer > p2p.MaxConnectionsPerPeer {
		return badOption("ConnectionsPerPeer must be from 1 to %d, got %d", p2p.MaxConnectionsPerPeer, o.ConnectionsPerPeer)
	}
	o.Nodes = maps.Clone(o.Nodes)
	for domain, text := range o.Nodes {
		if text == "" {
			continue // the node is at the domain's own host
		}
		_, urls, err := readURLs(text)
		if err != nil {
			return err
		}
		o.Nodes[domain] = urls
	}
	if err := checkConcurrency(o.Concurrency); err != nil {
		return err
	}
	o.Pins = maps.Clone(o.Pins)
	if _, err := newTrust(o, "domain.invalid", &url.URL{}); err != nil {
		return err
	}
	return o.checkPolicy()
}

// checkDomain returns an error unless the node at u may claim to serve domain.
func (o *Options) checkDomain(domain string, u *url.URL) error {
	if o.Domain == "" && !mayServe(domain, u) {
		return badOption("the node at %s claims domain %q; if that is correct, set the domain option", u, domain)
	}
	if o.Domain != "" && domain != o.Domain {
		return badOption("the node at %s serves domain %q, not %q", u, domain, o.Domain)
	}
	return nil
}

// readAddress parses a whole address, or a name that stands for hyperty://<domain>/<name>.
func readAddress(text, domain string) (address.Address, error) {
	a, err := address.Parse(wholeAddress(text, domain))
	if err != nil {
		return a, &Error{Code: BadAddress, Err: err}
	}
	return a, nil
}

// wholeAddress puts a name into a domain. One slash after a colon makes the text an address, so that a mistyped one is
// not taken for a name.
func wholeAddress(text, domain string) string {
	if text == "" || strings.Contains(text, ":/") {
		return text
	}
	return "hyperty://" + domain + "/" + text
}

func badOption(format string, arguments ...any) error {
	return &Error{Code: BadOption, Err: fmt.Errorf(format, arguments...)}
}
