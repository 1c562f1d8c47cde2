package roomlog

import (
	"context"
	"encoding/hex"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
	"github.com/hyroute/hyroute/node/internal/wallclock/wallclocktest"
)

var roomy = always(destinations.RoomLog{MaxBytes: 64 << 20})

func (n *node) has(room, want string) {
	n.t.Helper()
	if v := n.read(room); fmt.Sprintf("%.8s %d %.8s", v.snapshot, v.start, v.entries) != want {
		n.t.Fatalf("%s has %.8s %d %.8s, want %s", room, v.snapshot, v.start, v.entries, want)
	}
}

func TestSnapshotsInParts(t *testing.T) {
	n := start(t, &journaltest.Log{}, roomy)
	large := func(text string) string { return strings.Repeat(text, 5*roomwire.SnapshotPart/2/len(text)) }
	var requests []*roomwire.LogRequest
	for i, entry := range []string{"a", "b", "c"} {
		check(t, n.append("r", 1, uint64(i+1), entry))
		requests = append(requests, &roomwire.LogRequest{Room: "r", LogPosition: n.read("r").end, Snapshot: uint64(i + 1)})
	}
	send := func(i int, wantOffset int, wantReplaced bool) {
		t.Helper()
		replaced, err := n.sendPart(requests[i], large([]string{"A", "B"}[i]))
		check(t, err)
		if requests[i].Offset != wantOffset || replaced != wantReplaced {
			t.Fatalf("snapshot %d: offset %d, replaced %v", i, requests[i].Offset, replaced)
		}
	}
	const part, all = roomwire.SnapshotPart, 5 * roomwire.SnapshotPart / 2
	send(1, part, false)
	n = n.restart()
	n.has("r", " 0 [a b c]")
	send(1, 0, false) // the node has dropped the first part
	for offset := part; offset < all; offset += part {
		send(0, offset, false)
		send(1, offset, false)
	}
	requests[1].Offset = part // the answer was lost
	send(1, 2*part, false)
	send(1, all, true)
	send(0, all, false)
	n = n.restart()
	requests[1].Offset = 2 * part // that answer too
	send(1, all, true)
	if n.has("r", "BBBBBBBB 2 [c]"); n.read("r").snapshot != large("B") {
		t.Error("the snapshot has changed")
	}
	_, _, err := n.Read(&roomwire.LogRequest{Do: roomwire.LogFetch, Room: "r", Snapshot: 1}, nil)
	fails(t, err, ErrReplaced)
	n.checkEmpty("r")
}

func TestAbandonedUploadsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, nil, roomy)
		go n.Run(t.Context())
		check(t, n.append("r", 1, 1, "a"))
		begin := func(id uint64) error {
			q := roomwire.LogRequest{Room: "r", LogPosition: n.read("r").end, Snapshot: id}
			_, err := n.sendPart(&q, strings.Repeat("x", roomwire.SnapshotPart+1))
			return err
		}
		for id := range uint64(maxUploads) {
			check(t, begin(id+1))
		}
		fails(t, begin(99), ErrBusy)
		time.Sleep(uploadTimeout + 2*cacheSweep)
		if synctest.Wait(); n.Stats().Bytes > 100 {
			t.Errorf("%d bytes are left", n.Stats().Bytes)
		}
		check(t, begin(99))
		n.checkEmpty("r")
	})
}

func TestAnUploadLastsWhileItsSendersSocketMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, nil, roomy)
		go n.Run(t.Context())
		check(t, n.append("r", 1, 1, "a"))
		q := roomwire.LogRequest{Room: "r", LogPosition: n.read("r").end, Snapshot: 1}
		_, err := n.sendPart(&q, strings.Repeat("x", roomwire.SnapshotPart+1))
		check(t, err)
		stops := time.Now().Add(3 * uploadTimeout)
		n.WatchUpload(&q, func() time.Time { return time.Now().Add(min(0, time.Until(stops))) })
		time.Sleep(4*uploadTimeout - cacheSweep)
		if n.Stats().Bytes < roomwire.SnapshotPart {
			t.Error("the upload was dropped")
		}
		time.Sleep(3 * cacheSweep)
		if n.Stats().Bytes > 100 {
			t.Errorf("%d bytes are left", n.Stats().Bytes)
		}
	})
}

func TestASnapshotFreesAFullQuota(t *testing.T) {
	n := start(t, &journaltest.Log{}, always(destinations.RoomLog{MaxBytes: 1024}))
	check(t, n.append("r", 1, 1, strings.Repeat("x", 900)))
	n = n.restart()
	fails(t, n.append("r", 1, 2, strings.Repeat("x", 90)), ErrFull)
	n.broker.Admission().Quotas.SetLimit(func(string) int { return 500 })
	fails(t, n.append("r", 1, 3, "y"), broker.ErrStorageQuota)
	_, err := n.sendPart(&roomwire.LogRequest{Room: "r", LogPosition: n.read("r").end, Snapshot: 1}, "small")
	check(t, err)
	check(t, n.append("r", 1, 4, "z"))
	n.has("r", "small 1 [z]")
}

func TestMemoryLimit(t *testing.T) {
	n := start(t, nil, roomy)
	n.budget.SetLimit(1 << 20)
	fails(t, n.append("r", 1, 1, strings.Repeat("x", 1<<20)), budget.ErrExceeded)
	n.checkEmpty()
}

func TestAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, &journaltest.Log{}, func(room string) destinations.RoomLog {
			return destinations.RoomLog{MaxBytes: 1 << 20, MaxAge: time.Hour, Trim: room != "document"}
		})
		rooms := []string{"chat", "document", "marked"}
		for i, entry := range []string{"old", "new"} {
			for _, room := range rooms {
				q := roomwire.LogRequest{Room: room, Writer: 1, First: uint64(i + 1), Whole: room == "marked" && i == 0}
				_, err := n.Append(&q, "alice", body([]string{entry}))
				check(t, err)
			}
			time.Sleep(40 * time.Minute)
		}
		n = n.restart()
		n.has("chat", " 1 [new]")
		n.has("document", " 0 [old new]")
		n.has("marked", " 0 [old new]")
		chat, document := n.read("chat").end, n.read("document").end

		running, stop := context.WithTimeout(t.Context(), 20*time.Minute+2*retentionSweep)
		defer stop()
		if n.Run(running); n.Stats() != (Stats{Logs: 1}) {
			t.Errorf("without a request, %+v are left", n.Stats())
		}
		n = n.restart()
		_, err := n.tryRead("document", document)
		fails(t, err, ErrLost)
		check(t, n.append("chat", 1, 2, "new")) // a late repeat
		_, err = n.tryRead("chat", chat)
		check(t, err)
		n.has("chat", " 2 []")
		time.Sleep(emptyLifetime)
		n.has("chat", " 0 []")
		n.checkEmpty()
	})
}

func TestAStepOfTheClockAgesNoLog(t *testing.T) {
	for _, trim := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			retention := destinations.RoomLog{MaxBytes: 1 << 20, MaxAge: time.Hour, Trim: trim}
			n := start(t, &journaltest.Log{}, always(retention))
			check(t, n.append("room", 1, 1, "entry"))
			clock, step := wallclocktest.New()
			step(365 * 24 * time.Hour)
			n = n.restart()
			n.storage.clock = clock
			offloaded := summarize(n.index.find("room").log, location{})
			time.Sleep(59 * time.Minute)
			n.has("room", " 0 [entry]")
			if expired, trimmed := offloaded.due(&n.storage, retention); expired || trimmed {
				t.Errorf("trim %t: it would be due if it were offloaded", trim)
			}
			time.Sleep(time.Minute)
			if entries := n.read("room").entries; len(entries) > 0 {
				t.Errorf("trim %t: %v are left after the hour", trim, entries)
			}
		})
	}
}

func TestABackupInvalidatesLaterPositions(t *testing.T) {
	n := start(t, &journaltest.Log{}, roomy)
	check(t, n.append("r", 1, 1, "a"))
	check(t, n.journal.Sync())
	backup, before := n.disk.Crash(), n.read("r").end
	check(t, n.append("r", 1, 2, "b"))
	after := n.read("r").end
	n = start(t, backup, roomy)
	for i := range uint64(3) { // the log grows beyond the position again
		_, err := n.tryRead("r", after)
		fails(t, err, ErrLost)
		_, err = n.tryRead("r", before)
		check(t, err)
		check(t, n.append("r", 2, i+1, "c"))
	}
}

func TestTheLatestWritersAreRemembered(t *testing.T) {
	n := start(t, &journaltest.Log{}, always(destinations.RoomLog{MaxBytes: 1024, Trim: true}))
	const count = 3 * minWriters
	for writer := range uint64(count) {
		check(t, n.append("r", writer+1, 1, "x"))
	}
	n = n.restart()
	check(t, n.append("r", count-minWriters+1, 1, "x"))
	if end, writers := n.read("r").end.Index, len(n.log("r").writers); end != count || writers > 2*minWriters {
		t.Errorf("the log has %d entries of %d writers", end, writers)
	}
	n.checkEmpty("r")
}

func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, nil, roomy)
		for _, change := range []func(){
			func() { check(t, n.append("r", 1, 1, "a")) },
			func() { n.Delete(&roomwire.LogRequest{Room: "r"}) },
		} {
			done, q := make(chan bool, 1), roomwire.LogRequest{Room: "r", LogPosition: n.read("r").end}
			go func() {
				n.Await(t.Context(), &q)
				done <- true
			}()
			if synctest.Wait(); len(done) > 0 {
				t.Fatal("it has not waited")
			}
			change()
			<-done
		}
	})
}

// fixture returns the records in a file, one in hexadecimal on each line.
func fixture(t *testing.T, name string) *journaltest.Log {
	text, err := os.ReadFile("testdata/" + name)
	check(t, err)
	disk := &journaltest.Log{}
	for line := range strings.FieldsSeq(string(text)) {
		record, err := hex.DecodeString(line)
		check(t, err)
		_, err = disk.Append(t.Context(), record, 1)
		check(t, err)
	}
	return disk
}

// The file is what version 0.3.0 stores. It must never be written anew: add another one for another format.
func TestOpensFormat2(t *testing.T) {
	n := start(t, fixture(t, "format-2.hex"), always(destinations.RoomLog{MaxBytes: 1024, Trim: true}))
	n.has("document", "state 3 [d e]")
	n.has("chat", " 1 [second]")
	check(t, n.append("document", 7, 1, "a", "b")) // their batch was replaced
	fails(t, n.append("document", 9, 1, strings.Repeat("x", 980)), ErrFull)
	v, err := n.tryRead("document", roomwire.LogPosition{Run: 557044942692564, Index: 4})
	check(t, err)
	if !slices.Equal(v.entries, []string{"e"}) {
		t.Errorf("after a position of the first run: %q", v.entries)
	}
	_, err = n.tryRead("private", roomwire.LogPosition{})
	fails(t, err, ErrWrongSecret)
	q := roomwire.LogRequest{Do: roomwire.LogRead, Room: "private", Check: "c0ffee"}
	_, payload, err := n.Read(&q, func(int) error { return nil })
	check(t, err)
	if !strings.HasSuffix(string(payload), "\x05\x01\x03bob\x07\x06sealed") || !n.log("private").whole {
		t.Errorf("the private log has %q", payload)
	}
	n.checkEmpty("document", "chat", "private")
}

func TestAMissingBatchIsDamage(t *testing.T) {
	n := start(t, &journaltest.Log{}, roomy)
	for i := range uint64(3) {
		check(t, n.append("r", 1, i+1, "x"))
	}
	n.journal.Drop(n.log("r").batches[1].ref)
	check(t, n.journal.Sync())
	_, err := tryStart(t, n.disk.Crash(), roomy)
	fails(t, err, journal.ErrDamaged)
}

func TestMalformedRequests(t *testing.T) {
	n := start(t, nil, roomy)
	check(t, n.append("r", 1, 1, "a"))
	at := n.read("r").end
	for _, q := range []roomwire.LogRequest{
		{First: 1}, {Writer: 1}, {Writer: 1e15, First: 1}, {Writer: 2, First: 1<<64 - 1},
	} {
		if _, err := n.Append(&q, "", body([]string{"a"})); err == nil {
			t.Errorf("took the append %+v", q)
		}
	}
	for _, entries := range []string{"", "\x05abc", "\xff"} {
		if _, err := n.Append(&roomwire.LogRequest{Room: "r", Writer: 2, First: 1}, "", []byte(entries)); err == nil {
			t.Errorf("took the entries %q", entries)
		}
	}
	for _, q := range []roomwire.LogRequest{{Size: 1}, {Snapshot: 1}, {Snapshot: 1, Size: 2}, {Snapshot: 1, Offset: -1}} {
		q.Room, q.LogPosition = "r", at
		if _, err := n.Snapshot(&q, "", []byte("x")); err == nil {
			t.Errorf("took the snapshot %+v", q)
		}
	}
	n.has("r", " 0 [a]")
	n.checkEmpty("r")
}
