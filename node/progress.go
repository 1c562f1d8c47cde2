package node

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/runtime/address"
)

// Progress describes the latest socket of a runtime, at this node or another. It stays valid after a disconnect, for as
// long as the runtime can resume its session. The rate and the limit are those towards the runtime.
func (n *Node) Progress(runtime address.Address) pacing.Progress {
	r, _, _ := n.routes.locate(runtime)
	if r == nil {
		return pacing.Unmeasured
	}
	return r.gauge.Load().Load()
}

// SocketState returns the bytes that wait for the socket of a runtime, and its round trip if that is measured. Both are 0
// unless the runtime is connected to this node.
func (n *Node) SocketState(runtime address.Address) (waiting int, roundTrip time.Duration) {
	r, _, _ := n.routes.locate(runtime)
	if r == nil {
		return 0, 0
	}
	c := r.client.Load()
	if c == nil {
		return 0, 0
	}
	return c.out.bytes(), c.progress.Gauge().Load().RoundTrip
}

const (
	// backlogInterval is the least time between the marks that tell a client of a backlog.
	backlogInterval = 500 * time.Millisecond
	// An upload that has gone on for uploadSilence without an answer gets a heartbeat. The time is read once in each
	// uploadStep bytes.
	uploadSilence = 300 * time.Millisecond
	uploadStep    = 1 << 10
)

// A socketProgress learns how a client's socket moves in each direction, and tells the client and the node's services.
type socketProgress struct {
	client *client
	gauge  *pacing.Gauge // allocated apart, because the route keeps it after the socket has closed

	announces atomic.Bool // the client is a page, which sees only whole messages
	marks     atomic.Bool // the client understands MARK envelopes

	unanswered  atomic.Int64 // bytes read since the node last wrote
	uploadBegan atomic.Int64 // time since started at which unanswered reached uploadStep

	mu        sync.Mutex
	backlogAt time.Time // when the client was last told of a backlog
	stamp     uint64    // under which the cluster knows the socket; 0 before that
	shared    pacing.Progress
}

func newSocketProgress(c *client) *socketProgress {
	p := &socketProgress{client: c, gauge: new(pacing.Gauge), shared: pacing.Unmeasured}
	p.gauge.Store(pacing.Unlimited)
	return p
}

// start sends the first mark. It goes before the handshake, so that its echo comes before the open.
func (p *socketProgress) start() { p.client.out.pace((*pacer).start) }

// enable turns on the options that a client requested in its open.
func (p *socketProgress) enable(sizeNotices, marks bool) {
	p.marks.Store(marks)
	if sizeNotices {
		p.announces.Store(true)
		p.client.out.pace((*pacer).enableSizeNotices)
	}
}

// knowsPacing reports whether the client understands what the node says about slow links.
func (p *socketProgress) knowsPacing() bool { return p.marks.Load() || p.client.internal.Load() }

// Gauge returns the gauge that shows the socket's measurements.
func (p *socketProgress) Gauge() *pacing.Gauge { return p.gauge }

// measured reports whether the client answers marks.
func (p *socketProgress) measured() bool { return p.gauge.Load() != pacing.Unlimited }

// update changes the pacer, and publishes its measurements.
func (p *socketProgress) update(change func(*pacer)) {
	p.client.out.pace(func(pacer *pacer) {
		change(pacer)
		p.gauge.Store(pacer.progress())
	})
	p.share()
}

// pong handles the payload of a pong.
func (p *socketProgress) pong(payload []byte) {
	movedAt := p.gauge.Load().MovedAt
	p.update(func(pacer *pacer) { pacer.echoed(payload) })
	if p.marks.Load() && p.gauge.Load().MovedAt != movedAt {
		p.reportBacklog()
	}
}

// reportBacklog tells the client that an answer which it waits for may be behind other messages.
func (p *socketProgress) reportBacklog() {
	p.mu.Lock()
	due := time.Since(p.backlogAt) >= backlogInterval
	if due {
		p.backlogAt = time.Now()
	}
	p.mu.Unlock()
	if due {
		p.client.out.urgent(websocket.MessageBinary, pacing.AppendMark(nil, pacing.Backlog))
	}
}

// echo answers a client's MARK envelope.
func (p *socketProgress) echo(envelope []byte) error {
	_, err := pacing.ReadMark(envelope)
	if err == nil {
		p.client.socket.checkQueued(p.client.out.urgent(websocket.MessageBinary, envelope))
		p.update((*pacer).marked)
	}
	return err
}

// read notes that bytes have arrived. During a long upload it sends heartbeats, because the client's probe waits behind
// that upload.
func (p *socketProgress) read(size int) {
	if size > maxFreeFrame { // an echo does not wait behind acknowledgements and probes
		p.client.out.pace((*pacer).heard)
	}
	after := p.unanswered.Add(int64(size))
	before := after - int64(size)
	if before/uploadStep == after/uploadStep {
		return
	}
	now := time.Since(started)
	if before < uploadStep {
		p.uploadBegan.Store(int64(now))
		return
	}
	if now-time.Duration(p.uploadBegan.Load()) < uploadSilence || p.client.internal.Load() {
		return
	}
	p.wrote()
	p.update((*pacer).uploading)
	if p.announces.Load() {
		p.client.out.urgent(websocket.MessageText, heartbeat)
	} else {
		p.client.out.urgent(messagePong, nil)
	}
}

// wrote notes that the client is about to hear from the node.
func (p *socketProgress) wrote() {
	if p.unanswered.Load() != 0 {
		p.unanswered.Store(0)
	}
}

// review runs now and then. heard says that the client has been sending. If it still leaves a mark unanswered, its
// pongs are lost or far behind, and to hold messages back for them would stall a link that may be free.
func (p *socketProgress) review(heard bool) {
	var stalled bool
	p.update(func(pacer *pacer) { stalled = pacer.stalled() })
	if heard && stalled {
		p.client.out.releaseAll()
	}
}

// probed notes a probe on this socket.
func (p *socketProgress) probed() { p.client.out.pace((*pacer).probed) }

// probeStatus returns the body that tells a spare socket whether this one's probe has arrived, and its answer waits
// behind other messages.
func (p *socketProgress) probeStatus() []byte {
	var ahead int
	p.client.out.pace(func(pacer *pacer) { ahead = pacer.aheadOfProbe() })
	ahead = min(ahead, pacing.LongestMessage)
	return fmt.Appendf(nil, `{"code":200,"next":%d}`, announcedSize(ahead, pacing.SlowestRate))
}

// attach starts to share the measurements with the cluster, which knows the socket by this stamp.
func (p *socketProgress) attach(stamp uint64) {
	p.mu.Lock()
	p.stamp = stamp
	p.shared = pacing.Unmeasured
	p.mu.Unlock()
	p.share()
}

// share sends the measurements to the other nodes, if they have changed enough to matter.
func (p *socketProgress) share() {
	p.mu.Lock()
	defer p.mu.Unlock()
	latest := p.gauge.Load()
	if p.stamp != 0 && p.measured() && latest.DiffersFrom(p.shared) {
		p.shared = latest
		shareProgress(p.client.node.mesh, p.stamp, latest)
	}
}
