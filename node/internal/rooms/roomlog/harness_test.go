package roomlog

import (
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
		if format := journal.FormatOf(record); format > 2 || x.Format() != 2 {
			t.Errorf("a record of format %d is in an archive of format %d", format, x.Format())
		}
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
	_, err := n.Append(&roomwire.LogRequest{Room: room, Writer: writer, First: first}, "alice", body(entries))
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
	a, err := n.Snapshot(q, "alice", []byte(data[q.Offset:min(q.Offset+roomwire.SnapshotPart, q.Size)]))
	q.Offset = a.Offset
	return a.Replaced, err
}

// A view is all that follows a position.
type view struct {
	snapshot string
	start    uint64 // the index before the entries
	entries  []string
	end      roomwire.LogPosition
}

// reads makes most reads, but not all, ask for the entries behind a snapshot.
var reads atomic.Int64

func (n *node) tryRead(room string, from roomwire.LogPosition) (v view, err error) {
	unlimited := func(int) error { return nil }
	for v.start, v.end = from.Index, from; ; {
		read := roomwire.LogRequest{Do: roomwire.LogRead, Room: room, LogPosition: v.end, Tail: reads.Add(1)%3 != 0}
		a, payload, err := n.Read(&read, unlimited)
		if err != nil {
			return v, err
		}
		if a.Index > v.end.Index {
			v.start = a.Index
		}
		v.end = a.LogPosition
		if size := a.Info.SnapshotBytes; a.Snapshot != 0 && read.Tail && len(payload) > size {
			v.snapshot = string(payload[:size])
			payload = payload[size:]
		} else if a.Snapshot != 0 {
			for v.snapshot = string(payload); len(v.snapshot) < a.Info.SnapshotBytes; v.snapshot += string(payload) {
				q := roomwire.LogRequest{Do: roomwire.LogFetch, Room: room, Snapshot: a.Snapshot, Offset: len(v.snapshot)}
				_, payload, err = n.Read(&q, unlimited)
				check(n.t, err)
			}
			continue
		}
		batches, err := roomwire.ReadLogBatches(payload)
		check(n.t, err)
		for _, b := range batches {
			for ; len(b.Body) > 0; b = b.Skip(1) {
				entry, _, _ := roomwire.CutSized(b.Body)
				v.entries, v.end.Index = append(v.entries, string(entry)), v.end.Index+1
			}
		}
		if v.end.Index == a.End {
			return v, nil
		}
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
	if n.stream != nil {
		n.stream.SetFault(nil)
		time.Sleep(3 * time.Minute)
		synctest.Wait()
		if leftover += 10; n.stream.Len() > 0 || n.journal.Stats().BlobBytes != 0 { // and so does the mark
			n.t.Errorf("without logs: %d messages, %d bytes of blobs", n.stream.Len(), n.journal.Stats().BlobBytes)
		}
		empty.Reclaimable = min(n.Stats().Reclaimable, blob.FileSize) // the last file stays while there is room
	}
	if s := &n.storage; s.journalBytes+s.summaryMemory+s.inJournal.Len()+len(s.loaded) != 0 {
		n.t.Errorf("without logs: %d bytes in the journal, %d of summaries", s.journalBytes, s.summaryMemory)
	}
	broker.LimitStorage(n.broker, func(string) int { return 1 })
	if err := broker.CheckStorage(n.broker, "alice", 1); err != nil || n.Stats() != empty || n.budget.Used() != 0 {
		n.t.Errorf("without logs: %+v, %d bytes of memory, quota %v", n.Stats(), n.budget.Used(), err)
	}
	if n.journal != nil && n.journal.Stats().LiveBytes > leftover {
		n.t.Errorf("without logs, the journal has %d live bytes", n.journal.Stats().LiveBytes)
	}
}
