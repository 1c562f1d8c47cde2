package rooms

import (
	"context"
	"encoding/json"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/internal/roomwire"
)

const (
	serviceAddress = "hyperty://example.com/" + roomwire.Service
	loginTime      = 100 * time.Millisecond
)

// A faultyNode is the port of real members, with a node's room and log services behind it. It has no secret, but can
// repeat, drop, reorder and relabel what the members gave it. web/test/layers/faulty-node.ts is the same.
type faultyNode struct {
	layer.Port // nil: rooms need no other methods than those below
	t          *testing.T
	client     *Client
	flushes    *layer.Flushes
	lanes      layer.Lanes
	busyUntil  atomic.Pointer[time.Time]          // when the uplink has moved its backlog
	opening    atomic.Bool                        // joins follow a login
	refused    atomic.Bool                        // that login is refused, but the node serves what followed it
	uplink     func(layer.Outgoing) time.Duration // how long a request takes to arrive; may be nil
	direct     *lossyPath                         // between the members; may be nil
	options    Options                            // of the next join

	mu        sync.Mutex
	receivers map[string]func(*layer.Incoming)
	members   []*listed
	highest   uint64
	log       memoryLog
}

type listed struct {
	listing roomwire.Event
	queue   []roomwire.Record
	index   uint64
	faults  func([]roomwire.Record) []roomwire.Record // changes what the member is about to get; may be nil
	early   func([]roomwire.Record) []roomwire.Record // chooses what it gets as early copies; may be nil
}

// newFaultyNode belongs in a synctest bubble.
func newFaultyNode(t *testing.T) *faultyNode {
	n := &faultyNode{t: t, receivers: map[string]func(*layer.Incoming){}, flushes: layer.NewFlushes(time.Now)}
	n.options = joinOptions
	n.busyUntil.Store(new(time.Time))
	n.client, n.log = New(n), memoryLog{id: 2, runs: []int{0, math.MaxInt}}
	t.Cleanup(func() { n.client.Stop(&layer.Error{Code: layer.Closed}) })
	return n
}

func (n *faultyNode) Flushes() *layer.Flushes { return n.flushes }

func (n *faultyNode) Lanes() *layer.Lanes { return &n.lanes }

func (n *faultyNode) Progress() pacing.Progress {
	progress := pacing.Unmeasured
	progress.MovedAt = time.Now().Add(min(0, time.Until(*n.busyUntil.Load())))
	return progress
}

// locked runs a change when all members are idle.
func (n *faultyNode) locked(change func()) {
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
}

var joinOptions = Options{Secret: "a secret that only these tests use", State: json.RawMessage("0")}

func (n *faultyNode) join() *Membership {
	joined := make(chan *Membership)
	go func() {
		m, err := n.client.Join(n.t.Context(), "r", n.options)
		if err != nil {
			n.t.Error(err)
		}
		joined <- m
	}()
	n.settle()
	return <-joined
}

// settle delivers all feeds.
func (n *faultyNode) settle() {
	var members []*listed
	n.locked(func() { members = slices.Clone(n.members) })
	for _, m := range members {
		var records []roomwire.Record
		n.locked(func() { records, m.queue = m.queue, nil })
		if m.early != nil {
			n.deliver(serviceAddress, m.listing.ID, encodeFeed(roomwire.EarlyEpoch, 1, m.early(records)))
		}
		if m.faults != nil {
			records = m.faults(records)
		}
		feed := encodeFeed(1, m.index, records)
		m.index++
		n.deliver(serviceAddress, m.listing.ID, feed)
	}
}

func encodeFeed(epoch, index uint64, records []roomwire.Record) []byte {
	feed := roomwire.StartFeed(epoch, index)
	for _, r := range records {
		if r.Event != nil {
			feed = append(feed, r.Event.Record()...)
		} else {
			feed = append(feed, r.Batch.Record(r.Sender)...)
		}
	}
	return feed
}

func (n *faultyNode) deliver(from, to string, body []byte) {
	var receive func(*layer.Incoming)
	n.locked(func() { receive = n.receivers[to] })
	receive(&layer.Incoming{From: from, To: to, Path: "relay", Body: body})
	synctest.Wait()
}

func (n *faultyNode) find(id string) *listed {
	return n.members[slices.IndexFunc(n.members, func(m *listed) bool { return m.listing.ID == id })]
}

func (m *listed) tell(events ...roomwire.Event) {
	for _, e := range events {
		m.queue = append(m.queue, roomwire.Record{Event: &e})
	}
}

func (n *faultyNode) Request(ctx context.Context, out layer.Outgoing) func() (*layer.Incoming, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	answers := make(chan reply, 1)
	if n.uplink == nil {
		n.handle(out, answers)
	} else {
		time.AfterFunc(n.uplink(out), func() {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.handle(out, answers)
		})
	}
	return awaitReply(ctx, answers)
}

func (n *faultyNode) handle(out layer.Outgoing, answers chan reply) {
	switch {
	case strings.HasSuffix(out.To, roomwire.LogService):
		n.log.handle(out.Body, answers)
	case isMemberID(out.To):
		n.direct.request(out, n.receivers[out.To], answers)
	case out.JSON:
		body, _ := json.Marshal(roomwire.Answer{Number: n.do(out.From, out.Body), Lease: 4000})
		answers <- reply{body: body}
	default:
		body, _ := json.Marshal(roomwire.Answer{Last: n.publish(n.find(out.From), out.Body)})
		answers <- reply{body: body}
	}
}

func awaitReply(ctx context.Context, answers <-chan reply) func() (*layer.Incoming, error) {
	return func() (*layer.Incoming, error) {
		select {
		case a := <-answers:
			if a.refusal == "" {
				return &layer.Incoming{Body: a.body}, nil
			}
			body, _ := json.Marshal(roomwire.Answer{Reason: a.refusal})
			return nil, &layer.Error{Code: layer.Refused, Answer: &layer.Incoming{Body: body}}
		case <-ctx.Done():
			return nil, &layer.Error{Code: layer.Closed}
		}
	}
}

// Send gets only the requests to stop a reader's pushes, and this node pushes nothing.
func (n *faultyNode) Send(_ layer.Outgoing, done func(error)) { done(nil) }

func (n *faultyNode) SendDatagrams(peer string, datagrams [][]byte) bool {
	return n.direct.SendDatagrams(peer, datagrams)
}

func (n *faultyNode) do(id string, body []byte) (number uint64) {
	var q roomwire.Request
	if err := json.Unmarshal(body, &q); err != nil {
		n.t.Error(err)
	}
	if q.Do == roomwire.Join {
		n.highest += 10
		m := &listed{listing: roomwire.Event{Type: roomwire.Present, Number: n.highest, ID: id, Address: q.Address}}
		m.tell(roomwire.Event{Type: roomwire.Welcome, Number: n.highest, Secrets: true})
		for _, other := range n.members {
			m.tell(other.listing)
		}
		m.tell(roomwire.Event{Type: roomwire.Complete}, roomwire.Event{Type: roomwire.Ready})
		n.members = append(n.members, m)
	}
	m := n.find(id)
	event := roomwire.Event{Type: roomwire.Left, Number: m.listing.Number, Reason: roomwire.ReasonLeft}
	switch {
	case q.Do == roomwire.Leave:
		n.members = slices.DeleteFunc(n.members, func(other *listed) bool { return other == m })
	case q.State != nil:
		m.listing.State = q.State
		event = m.listing
	default:
		return m.listing.Number
	}
	for _, other := range n.members {
		if other != m {
			other.tell(event)
		}
	}
	return m.listing.Number
}

func (n *faultyNode) publish(sender *listed, body []byte) (last uint64) {
	packet, err := roomwire.ReadPacket(body)
	if err != nil {
		n.t.Error(err)
	}
	for _, b := range packet.Batches {
		last = b.Seq
		for _, m := range n.members {
			if m != sender && (m.faults != nil || b.IsFor(m.listing.Number)) {
				m.queue = append(m.queue, roomwire.Record{Sender: packet.Sender, Batch: b})
			}
		}
	}
	sender.tell(roomwire.Event{Type: roomwire.Progress, Reached: last, Settled: last})
	return last
}

func (*faultyNode) Self() layer.Self {
	return layer.Self{Runtime: "runtime://example.com/me", Address: "hyperty://example.com/me", Domain: "example.com"}
}

func (n *faultyNode) Node() layer.Node {
	opening := n.opening.Load()
	return layer.Node{Connected: !opening, Opening: opening}
}

func (n *faultyNode) Ready(context.Context) error {
	if n.opening.Load() {
		time.Sleep(loginTime)
	}
	if n.refused.Load() {
		return &layer.Error{Code: layer.Unauthorized}
	}
	return nil
}

func (*faultyNode) Watch(func(layer.Change)) (stop func()) { return func() {} }
func (*faultyNode) Now() time.Time                         { return time.Now() }
func (*faultyNode) HasRulesFor(string) bool                { return false }
func (*faultyNode) Warn(error)                             {}
func (*faultyNode) Feeds() layer.Feeds                     { return nil }
func (n *faultyNode) Context() context.Context             { return n.t.Context() }

func (*faultyNode) WithDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, layer.DefaultTimeout)
}

func (*faultyNode) Until(deadline time.Time) time.Duration { return time.Until(deadline) }

func (*faultyNode) After(delay time.Duration, callback func()) (stop func()) {
	timer := time.AfterFunc(delay, callback)
	return func() { timer.Stop() }
}

func (n *faultyNode) Open(address string) (layer.Endpoint, error) { return endpoint{n, address}, nil }

type endpoint struct {
	node    *faultyNode
	address string
}

func (e endpoint) Address() string { return e.address }
func (endpoint) Close()            {}
func (endpoint) AcknowledgeLate()  {}

func (e endpoint) Listen(receive func(*layer.Incoming)) {
	e.node.mu.Lock()
	defer e.node.mu.Unlock()
	e.node.receivers[e.address] = receive
}

type reply struct {
	body    []byte
	refusal string
}

type snapshot struct {
	index int
	data  []byte
}

// A page is the answer to a read. Each batch has one entry.
type page struct {
	index    int
	entries  []roomwire.LogBatch
	marks    [][2]uint64
	snapshot snapshot
}

type memoryLog struct {
	id       uint64
	entries  []roomwire.LogBatch
	snapshot snapshot
	runs     []int // the index at which each ended

	seenEntries   []roomwire.LogBatch // all that it was ever given
	seenSnapshots []snapshot

	reads      []func(change func(page) page) // that the test answers
	history    *historyLog                    // if set, it answers all but appends
	holdsReads bool
	full       bool
}

// cut keeps only so many entries, as a restored backup does. With none, it is another log.
func (l *memoryLog) cut(length int) {
	if l.entries = l.entries[:length:length]; length < l.snapshot.index {
		l.snapshot = snapshot{}
	}
	if length == 0 {
		l.id, length = l.id+1, -1
	}
	for run, end := range l.runs {
		l.runs[run] = min(end, length)
	}
	l.runs = append(l.runs, math.MaxInt)
}

func (l *memoryLog) handle(request []byte, answers chan<- reply) {
	var q roomwire.LogRequest
	payload, _ := roomwire.ReadLogMessage(request, &q)
	respond := func(change func(page) page) {
		switch {
		case q.Run != 0 && int(q.Index) > l.runs[q.Run]:
			answers <- reply{refusal: roomwire.ReasonLogLost}
		case q.Do == roomwire.LogAppend && l.full:
			answers <- reply{refusal: roomwire.ReasonLogFull}
		default:
			answers <- reply{body: roomwire.EncodeLogMessage(l.answer(&q, payload, change))}
		}
	}
	if q.Do == roomwire.LogRead && l.holdsReads {
		l.reads = append(l.reads, respond)
	} else {
		respond(func(p page) page { return p })
	}
}

func (l *memoryLog) answer(
	q *roomwire.LogRequest, payload []byte, change func(page) page,
) (a roomwire.LogAnswer, body []byte) {
	a.Info, a.Offset = roomwire.LogSummary{ID: l.id, Durable: true, MaxBytes: 1 << 20}, q.Size
	run := uint64(len(l.runs) - 1)
	if l.history != nil {
		if q.Do != roomwire.LogAppend {
			a.Run = run
			body = l.history.answer(l.entries, q, payload, &a)
			return a, body
		}
	}
	switch q.Do {
	case roomwire.LogSnapshot:
		l.snapshot = snapshot{int(q.Index), payload}
		l.seenSnapshots = append(l.seenSnapshots, l.snapshot)
	case roomwire.LogAppend:
		b := roomwire.LogBatch{Writer: q.Writer, First: q.First, Body: payload}
		l.entries, l.seenEntries = append(l.entries, b), append(l.seenEntries, b)
		a.Run, a.Index = run, uint64(len(l.entries))
	case roomwire.LogRead:
		tail := q.Tail
		p := change(l.page(int(q.Index), tail))
		a.Run, a.Index, a.End, a.Marks = run, uint64(p.index), uint64(max(len(l.entries), p.index+len(p.entries))), p.marks
		if p.snapshot.data != nil {
			a.Snapshot, a.Index = 1, uint64(p.snapshot.index)
			a.Info.SnapshotBytes = len(p.snapshot.data)
			body = slices.Clone(p.snapshot.data)
			if !tail {
				return a, body
			}
		}
		for _, b := range p.entries {
			body = (&roomwire.LogRecord{LogBatch: b}).Append(body)
		}
	}
	return a, body
}

func (l *memoryLog) page(asked int, tail bool) page {
	index := asked
	if tail {
		index = max(asked, l.snapshot.index)
	}
	p := page{index: index, entries: l.entries[min(index, len(l.entries)):min(index+4, len(l.entries))]}
	for _, b := range l.entries {
		p.marks = slices.DeleteFunc(p.marks, func(mark [2]uint64) bool { return mark[0] == b.Writer })
		p.marks = append(p.marks, [2]uint64{b.Writer, b.First})
	}
	if asked < l.snapshot.index {
		p.snapshot = l.snapshot
	}
	return p
}
