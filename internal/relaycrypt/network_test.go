package relaycrypt

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

const marker = "plaintext"

type mode string

const (
	off     mode = "off"
	prefer  mode = "prefer"
	require mode = "require"
)

// A network is runtimes behind a model of the node, which does its jobs when the test says so.
type network struct {
	t        testing.TB
	now      time.Time
	runtimes []*runtime // a runtime's handle is its index plus 1
	jobs     []func()
	wire     []packet          // every frame that the node saw
	sent     map[string]packet // by the frame as the core made it
	nonces   map[string]bool
}

type packet struct {
	from, to *runtime
	frame    []byte
}

type runtime struct {
	*Endpoint
	net       *network
	key       *identity.Key
	url       address.Address
	mode      mode
	published string
	received  map[string]bool // whether each frame came encrypted
	notices   []byte
	lookups   int
	offers    int
}

func newNetwork(t testing.TB, modes ...mode) *network {
	n := &network{t: t, now: time.Unix(1e9, 0), sent: map[string]packet{}, nonces: map[string]bool{}}
	for i := range modes {
		key, _ := identity.FromSeed(bytes.Repeat([]byte{byte(i + 1)}, 32))
		url, _ := key.RuntimeURL("example.org")
		n.runtimes = append(n.runtimes, &runtime{net: n, key: key, url: url, received: map[string]bool{}})
	}
	for i, r := range n.runtimes {
		r.restart(modes[i])
	}
	return n
}

func (n *network) later(job func()) { n.jobs = append(n.jobs, job) }

func (n *network) step() {
	job := n.jobs[0]
	n.jobs = n.jobs[1:]
	job()
}

func (n *network) settle() {
	for steps := 0; len(n.jobs) > 0; steps++ {
		if n.step(); steps > 100_000 {
			n.t.Fatal("the runtimes keep answering each other")
		}
	}
}

func (n *network) find(url address.Address) *runtime {
	return n.runtimes[slices.IndexFunc(n.runtimes, func(r *runtime) bool { return r.url == url })]
}

func (r *runtime) handle() uint64 { return uint64(slices.Index(r.net.runtimes, r) + 1) }

func (r *runtime) restart(m mode) {
	c := Config{Runtime: r.url, Now: func() time.Time { return r.net.now }}
	if m != off {
		c.Key = r.key
	}
	c.Strict = func(address.Address) bool { return m == require }
	r.Endpoint, r.mode = New(c), m
	r.reconnect()
}

func (r *runtime) reconnect() {
	r.published = r.Connect(r)
	for _, peer := range r.net.runtimes {
		r.Name(peer.handle(), peer.url)
	}
}

func testHead(number uint64) []byte {
	h := frame.Header{Tag: 7, First: number, Chunks: []frame.Chunk{{Flags: frame.Begin | frame.End}}}
	head, _ := h.Append(nil)
	return head
}

// post sends a frame that differs from all others, and returns it.
func (r *runtime) post(to *runtime) string {
	number := len(r.net.sent) + 1
	pieces := [][]byte{testHead(uint64(number)), []byte(marker), fmt.Append(nil, number)}
	f := string(slices.Concat(pieces...))
	r.net.sent[f] = packet{from: r, to: to}
	if err := r.Send(to.handle(), pieces); err != nil {
		r.net.t.Fatal(err)
	}
	return f
}

// take gives the runtime a frame, and checks what must hold whatever the node does.
func (r *runtime) take(from *runtime, f []byte) {
	t := r.net.t
	opened, encrypted := r.Receive(from.url, f)
	sent := r.net.sent[string(opened)]
	switch {
	case opened == nil:
		return
	case !encrypted && r.mode == require:
		t.Fatalf("accepted plaintext %q", opened)
	case encrypted && (sent.from != from || sent.to != r):
		t.Fatalf("accepted %q, which that peer did not send here", opened)
	case encrypted && r.received[string(opened)]:
		t.Fatalf("accepted %q twice", opened)
	}
	r.received[string(opened)] = r.received[string(opened)] || encrypted
}

func (r *runtime) Forward(handle uint64, pieces [][]byte) error {
	n, to, f := r.net, r.net.runtimes[handle-1], slices.Concat(pieces...)
	if s, ok := readSealedFrame(f); frame.Encrypted(f) {
		nonce := fmt.Sprint(s.keyID(), s.counter())
		if !ok || n.nonces[nonce] || bytes.Contains(f, []byte(marker)) {
			n.t.Fatalf("%x is malformed or readable, or repeats a nonce", f)
		}
		n.nonces[nonce] = true
	} else if r.mode == require {
		n.t.Fatalf("sent plaintext %q", f)
	}
	n.wire = append(n.wire, packet{r, to, f})
	n.later(func() {
		switch {
		case r.published != "" && to.published == "" && frame.Encrypted(f):
			r.Noticed(handle, frame.NoticeNotEncrypted, f)
		case r.published != "" && to.published != "" && !frame.Encrypted(f):
			r.Noticed(handle, frame.NoticeResend, f)
		default:
			to.take(r, f)
		}
	})
	return nil
}

func (r *runtime) Notify(_ uint64, reason byte, _ []byte) { r.notices = append(r.notices, reason) }

func (r *runtime) Lookup(peer address.Address) {
	r.lookups++
	r.net.later(func() { r.Answered(peer, 200, r.net.find(peer).published) })
}

func (r *runtime) Offer(peer address.Address, prekey string, required bool) {
	r.offers++
	r.net.later(func() { r.net.find(peer).Offered(r.url, prekey, required) })
}

func (r *runtime) Publish(prekey string) { r.published = prekey }

// exchange sends one frame, lets the node do all its jobs, and reports whether the frame arrived encrypted.
func (r *runtime) exchange(to *runtime) bool {
	f := r.post(to)
	r.net.settle()
	return to.received[f]
}

func (r *runtime) expectNotices(want ...byte) {
	r.net.t.Helper()
	if !bytes.Equal(r.notices, want) {
		r.net.t.Fatalf("notices %v, want %v", r.notices, want)
	}
	r.notices = nil
}

func (n *network) lastFrame() []byte { return n.wire[len(n.wire)-1].frame }
