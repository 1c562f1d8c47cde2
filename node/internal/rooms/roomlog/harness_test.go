package roomlog

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/storage/blob"
	"github.com/hyroute/hyroute/node/internal/storage/blob/blobtest"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

// A node is a Store and the broker with which it shares a journal.
type node struct {
	*Store
	t       *testing.T
	budget  *budget.Budget
	broker  *broker.Memory
	disk    *journaltest.Log // nil in memory
	journal *journal.Journal
	stream  *blobtest.Stream // nil if it does not offload
	stop    func()           // ends Run
	secret  string           // the check value in its requests
}

// tryStart calls prepare before the Store is restored.
func tryStart(
	t *testing.T, disk *journaltest.Log, retention func(string) destinations.RoomLog, prepare ...func(*node),
) (*node, error) {
	n := &node{t: t, budget: budget.New(256 << 20), disk: disk}
	n.broker = &broker.Memory{Budget: n.budget}
	n.Store = New(Options{Retention: retention, Budget: n.budget, Broker: n.broker})
	for _, p := range prepare {
		p(n)
	}
	if disk == nil {
		return n, nil
	}
	// So little slack that, on a full disk, the overhead of the records alone could count as garbage.
	j, err := journal.Open(t.Context(), disk, 4<<10, slog.New(slog.DiscardHandler))
	check(t, err)
	t.Cleanup(j.Close)
	n.journal = j
	if err := n.Restore(n.journal); err != nil {
		return nil, err
	}
	return n, n.broker.Restore(n.journal)
}

func start(
	t *testing.T, disk *journaltest.Log, retention func(string) destinations.RoomLog, prepare ...func(*node),
) *node {
	t.Helper()
	n, err := tryStart(t, disk, retention, prepare...)
	check(t, err)
	return n
}

// offloadTo prepares a node whose logs leave the journal.
func offloadTo(stream *blobtest.Stream, policy Policy) func(*node) {
	return func(n *node) {
		policy.ScrubDelay = cmp.Or(policy.ScrubDelay, DefaultPolicy.ScrubDelay)
		policy.DeferredScrubDelay = cmp.Or(policy.DeferredScrubDelay, DefaultPolicy.DeferredScrubDelay)
		n.stream, n.storage.policy = stream, policy
		n.OffloadTo(Offloading{Stream: stream, Logger: slog.New(slog.DiscardHandler)})
	}
}

// run starts the Store's own work.
func (n *node) run() *node {
	ctx, stop := context.WithCancel(n.t.Context())
	n.stop = stop
	go n.Run(ctx)
	return n
}

// exported returns the journal that an export and an import would leave.
func exported(t *testing.T, disk *journaltest.Log, stream blob.Stream) *journaltest.Log {
	var x Exporter
	target := &journaltest.Log{}
	store := func(record []byte) error {
		_, err := target.Append(t.Context(), record, 1)
		return err
	}
	check(t, disk.Replay(t.Context(), func(_ uint64, record []byte) error { return x.Scan(record) }))
	check(t, disk.Replay(t.Context(), func(_ uint64, record []byte) error { return x.Filter(record, store) }))
	check(t, x.Finish(func(from blob.Ref, offset, size int) ([]byte, error) {
		return from.Read(t.Context(), stream, offset, size)
	}, store))
	return target
}

func always(r destinations.RoomLog) func(string) destinations.RoomLog {
	return func(string) destinations.RoomLog { return r }
}

func (n *node) restart() *node {
	check(n.t, n.journal.Sync())
	n.journal.Close()
	return start(n.t, n.disk.Crash(), n.retention)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fails(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got the error %v, want %v", err, want)
	}
}

func (n *node) append(room string, writer, first uint64, entries ...string) error {
	return n.appendAs("alice", room, writer, first, entries...)
}

func (n *node) appendAs(user, room string, writer, first uint64, entries ...string) error {
	q := roomwire.LogRequest{Room: room, Check: n.secret, Writer: writer, First: first}
	_, err := n.Append(&q, user, body(entries))
	return err
}

func body(entries []string) (body []byte) {
	for _, e := range entries {
		body = roomwire.AppendSized(body, []byte(e))
	}
	return body
}

// sendPart sends the part of a snapshot at the request's offset, and moves that on.
func (n *node) sendPart(q *roomwire.LogRequest, data string) (replaced bool, err error) {
	q.Size = len(data)
	q.Check = cmp.Or(q.Check, n.secret)
	a, err := n.Snapshot(q, "alice", []byte(data[q.Offset:min(q.Offset+roomwire.SnapshotPart, q.Size)]))
	q.Offset = a.Offset
	return a.Replaced, err
}

// A view is all that follows a position.
type view struct {
	snapshot string
	start    uint64   // the index before the entries
	entries  []string // also "erased" and its proof, "notice" and its ID, and "skipped"
	ids      []string // of each, if it has one
	times    []time.Time
	partial  bool
	end      roomwire.LogPosition
}

// reads makes most reads, but not all, ask for the entries behind a snapshot.
var reads atomic.Int64

func unlimited(int) error { return nil }

func (n *node) tryRead(room string, from roomwire.LogPosition) (v view, err error) {
	return n.tryReadLast(room, from, 0)
}

// tryReadLast reads what follows a position, or with a positive count the last entries up to it.
func (n *node) tryReadLast(room string, at roomwire.LogPosition, last int) (v view, err error) {
	read := roomwire.LogRequest{Do: roomwire.LogRead, Room: room, Check: n.secret}
	read.Last = last
	if last == 0 {
		v.start = at.Index
	}
	for v.end = at; ; {
		read.LogPosition = v.end
		read.Tail = reads.Add(1)%3 != 0
		a, payload, err := n.Read(&read, unlimited)
		if err != nil {
			return v, err
		}
		if a.Index > v.end.Index || read.Last > 0 {
			v.start = a.Index
		}
		if read.Last > 0 {
			v.partial = a.Partial
			read.Last = 0
			read.Until = a.End
		}
		v.end = a.LogPosition
		if size := a.Info.SnapshotBytes; a.Snapshot != 0 && read.Tail && len(payload) > size {
			v.snapshot = string(payload[:size])
			payload = payload[size:]
		} else if a.Snapshot != 0 {
			v.snapshot = n.fetchRest(room, a, payload)
			payload = nil
		}
		records, err := roomwire.ReadLogRecords(payload)
		check(n.t, err)
		for _, x := range records {
			v.add(x)
		}
		if v.end.Index >= a.End {
			return v, nil
		}
	}
}

func (n *node) fetchRest(room string, a roomwire.LogAnswer, snapshot []byte) string {
	for len(snapshot) < a.Info.SnapshotBytes {
		q := roomwire.LogRequest{Do: roomwire.LogFetch, Room: room, Check: n.secret, Snapshot: a.Snapshot}
		q.Offset = len(snapshot)
		_, part, err := n.Read(&q, unlimited)
		check(n.t, err)
		snapshot = append(snapshot[:len(snapshot):len(snapshot)], part...)
	}
	return string(snapshot)
}

func (v *view) add(x roomwire.LogRecord) {
	add := func(entry, id string) {
		v.entries = append(v.entries, entry)
		v.ids = append(v.ids, id)
		v.times = append(v.times, x.Time)
		v.end.Index++
	}
	for range x.Skipped {
		add("skipped", "")
	}
	for ; len(x.Body) > 0; x.LogBatch = x.Skip(1) {
		content, _, _ := roomwire.CutSized(x.Body)
		prefix := [...]string{roomwire.RecordErased: "erased", roomwire.RecordNotices: "notice"}[x.Kind]
		add(prefix+string(content), roomwire.FormatEntryID(x.Writer, x.First))
	}
}

func (n *node) read(room string) view {
	n.t.Helper()
	v, err := n.tryRead(room, roomwire.LogPosition{})
	check(n.t, err)
	return v
}

// checkEmpty deletes the logs, which must free all that they were charged.
func (n *node) checkEmpty(rooms ...string) {
	n.t.Helper()
	for _, room := range rooms {
		n.Delete(&roomwire.LogRequest{Room: room})
	}
	var empty Stats
	leftover := int64(16) // the broker's syntax stays
	leftover += 48        // and the marker, until the scrubs have ended
	if n.storage.erasures.happened.Load() {
		leftover += 10
	}
	if n.stream != nil {
		n.stream.SetFault(nil)
		time.Sleep(longestScrub)
		synctest.Wait()
		if leftover += 10; n.stream.Len() > 0 || n.journal.Stats().BlobBytes != 0 { // and so does the mark
			n.t.Errorf("without logs: %d messages, %d bytes of blobs", n.stream.Len(), n.journal.Stats().BlobBytes)
		}
		empty.Reclaimable = min(n.Stats().Reclaimable, blob.FileSize) // the last file stays while there is room
	}
	if s := &n.storage; s.journalBytes+s.summaryMemory+s.inJournal.Len()+len(s.loaded) != 0 {
		n.t.Errorf("without logs: %d bytes in the journal, %d of summaries", s.journalBytes, s.summaryMemory)
	}
	n.broker.Admission().Quotas.SetLimit(func(string) int { return 1 })
	var err error
	for _, user := range []string{"alice", "bob"} {
		_, refusal := n.broker.Admission().Admit(journal.Request{QuotaKey: journal.QuotaKey{User: user}, Quota: 1})
		err = errors.Join(err, refusal)
	}
	if err != nil || n.Stats() != empty || n.budget.Used() != 0 {
		n.t.Errorf("without logs: %+v, %d bytes of memory, quota %v", n.Stats(), n.budget.Used(), err)
	}
	if n.journal != nil && n.journal.Stats().LiveBytes > leftover {
		n.t.Errorf("without logs, the journal has %d live bytes", n.journal.Stats().LiveBytes)
	}
}
