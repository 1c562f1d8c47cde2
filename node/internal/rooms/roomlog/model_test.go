package roomlog

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/storage/blob"
	"github.com/hyroute/hyroute/node/internal/storage/blob/blobtest"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

const modelLimit = 3000

var modelRooms = []string{"document", "chat"}

func modelRetention(room string) destinations.RoomLog {
	return destinations.RoomLog{MaxBytes: modelLimit, Trim: room == "chat"}
}

// A modelLog is all that was ever appended to a log. It is never changed, but replaced.
type modelLog struct {
	entries       []modelEntry
	last          [3]uint64 // of each writer
	snapshot      string
	snapshotIndex uint64
}

// A moment is the logs after so many records of the journal.
type moment struct {
	records int
	logs    map[string]modelLog
	stream  *blobtest.Stream // nil if logs are not offloaded
	stage   Stage            // if it is in the middle of a move
}

// A bookmark is what a reader has read.
type bookmark struct {
	room     string
	position roomwire.LogPosition
	entries  []modelEntry
	mayBeOld bool // the log was deleted or rolled back since
}

type model struct {
	*node
	random    *rand.Rand
	history   []moment
	confirmed int // no kill goes back further than this moment
	bookmarks []bookmark
	made      int
	overQuota bool
	seen      map[string]int
	stages    stageRecorder
	check     string // of the logs' secret
}

// TestModel checks that a log has exactly what it accepted, whatever is repeated, refused, replaced or interrupted.
func TestModel(t *testing.T) {
	tier.Integration(t)
	seen := map[string]int{}
	const usualSeeds = 50
	for seed := range tier.EachSeed(usualSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := &model{random: rand.New(rand.NewPCG(seed, 1)), seen: seen}
				if seed%3 == 1 {
					m.check = "secret"
				}
				var disk *journaltest.Log
				var stream *blobtest.Stream
				if seed%5 > 0 {
					disk = &journaltest.Log{}
				}
				if seed%5 > 1 {
					stream = &blobtest.Stream{MaxMessage: 300 << (seed % 2 * 8)}
				}
				if seed%5 > 2 { // each part has a file of its own
					stream.Copies, stream.Overhead = 1, blob.FileSize/2
				}
				m.start(t, disk, stream)
				m.record(map[string]modelLog{})
				for range 500 {
					m.step()
				}
				m.limit(false, false)
				m.checkScrubbed()
				m.checkEmpty(modelRooms...)
			})
		})
	}
	if tier.Narrowed(usualSeeds) {
		return
	}
	outcomes := []string{"repeat", "full", "disk", "quota", "replaced", "late", "lost", "gap", "kill"}
	outcomes = append(outcomes, "export", "fault", "erased", "erased a user", "not erasable", "not the author")
	outcomes = append(outcomes, "last", "older", "outline", "scrubbed")
	for _, stage := range append(slices.Clone(Stages), StagePacking, StagePacked) {
		outcomes = append(outcomes, "kill at "+string(stage))
	}
	t.Log(seen)
	for _, outcome := range outcomes {
		if seen[outcome] == 0 {
			t.Errorf("no run came to the outcome %q", outcome)
		}
	}
}

func (m *model) logs() map[string]modelLog { return m.history[len(m.history)-1].logs }

func (m *model) record(logs map[string]modelLog) {
	now := moment{logs: logs}
	if synctest.Wait(); m.disk != nil {
		now.records = m.disk.Len()
	}
	if m.stream != nil {
		now.stream = m.stream.Crash()
		m.history = append(m.history, m.stages.take(m.history, logs)...)
	}
	m.history = append(m.history, now)
}

func (m *model) set(room string, l modelLog) {
	logs := maps.Clone(m.logs())
	logs[room] = l
	m.record(logs)
}

func (m *model) text(size int) string {
	m.made++
	return fmt.Sprint("<", m.made, ">", strings.Repeat("x", m.random.IntN(size)))
}

func (m *model) step() {
	room := modelRooms[m.random.IntN(2)]
	switch n := m.random.IntN(118); {
	case n >= 109:
		m.readBackwards(room)
	case n >= 100:
		m.eraseSome(room, 80)
	case n < 55:
		m.appendSome(room)
	case n < 67:
		m.readOn(bookmark{room: room})
	case n < 80 && len(m.bookmarks) > 0:
		m.readOn(m.bookmarks[len(m.bookmarks)-1-m.random.IntN(min(len(m.bookmarks), 8))])
	case n < 86 && len(m.bookmarks) > 0:
		m.snapshotAt(m.bookmarks[len(m.bookmarks)-1-m.random.IntN(min(len(m.bookmarks), 4))])
	case n < 87:
		m.Delete(&roomwire.LogRequest{Room: room})
		m.set(room, modelLog{})
		m.outdate()
	case n < 89:
		time.Sleep(recentTime + time.Second)
	case n < 90:
		m.failOnce()
	case n < 93:
		m.limit(m.random.IntN(4) == 0, m.random.IntN(4) == 0)
	case m.disk == nil:
	case n < 99:
		m.kill(m.confirmed)
	default: // a backup is restored
		m.kill(0)
		m.outdate()
	}
	if m.stream != nil && m.random.IntN(4) == 0 {
		m.record(m.logs())
		time.Sleep(time.Duration(m.random.Int64N(int64(3 * modelIdle))))
	}
	m.record(m.logs())
}

func (m *model) outdate() {
	for i := range m.bookmarks {
		m.bookmarks[i].mayBeOld = true
	}
}

func (m *model) limit(disk, quota bool) {
	if m.overQuota = quota; m.disk != nil {
		m.disk.Full.Store(disk)
	}
	m.broker.Admission().Quotas.SetLimit(func(string) int { return map[bool]int{true: 1}[quota] })
}

// refused reports whether err is a refusal, for which there must be a cause.
func (m *model) refused(err error, full bool) bool {
	switch {
	case err == nil:
		return false
	case errors.Is(err, ErrFull) && full:
		m.seen["full"]++
	case errors.Is(err, ErrDiskFull) && m.disk.Full.Load():
		m.seen["disk"]++
	case errors.Is(err, broker.ErrStorageQuota) && m.overQuota:
		m.seen["quota"]++
	default:
		m.t.Fatalf("refused without cause: %v", err)
	}
	return true
}

func (m *model) size(room string) int {
	a, err := m.Info(&roomwire.LogRequest{Room: room, Check: m.check})
	check(m.t, err)
	return a.Info.EntryBytes + a.Info.SnapshotBytes
}

// appendSome may begin with entries that the log has had, as after a lost answer.
func (m *model) appendSome(room string) {
	l, writer := m.logs()[room], m.random.IntN(3)
	repeated := min(l.last[writer], uint64(max(0, m.random.IntN(6)-3)))
	entries := slices.Repeat([]string{"repeated"}, int(repeated))
	for range m.random.IntN(4) + 1 - min(int(repeated), 1) {
		entries = append(entries, m.text(60))
	}
	added := entries[repeated:]
	trims := room == "chat" && l.snapshot == ""
	full := len(added) > 0 && !trims && m.size(room)+len(body(added))+blockOverhead > modelLimit
	err := m.appendAs(userOf(uint64(writer)+1), room, uint64(writer)+1, l.last[writer]+1-repeated, entries...)
	if len(added) == 0 {
		m.seen["repeat"]++
		check(m.t, err)
	}
	if !m.refused(err, full) {
		l.entries = slices.Clone(l.entries)
		for _, text := range added {
			l.last[writer]++
			l.entries = append(l.entries, modelEntry{text: text, writer: uint64(writer) + 1, number: l.last[writer]})
			l.entries[len(l.entries)-1].time = time.Now()
		}
		m.set(room, l)
	}
	if m.size(room) > modelLimit {
		m.t.Fatalf("%s has %d bytes", room, m.size(room))
	}
}

func (m *model) has(b bookmark) bool {
	all := m.logs()[b.room].entries
	same := func(a, b modelEntry) bool { return a.text == b.text && a.id() == b.id() }
	return len(all) >= len(b.entries) && slices.EqualFunc(all[:len(b.entries)], b.entries, same)
}

// lost reports whether err says that a bookmark's log is gone, which it must say if that is so.
func (m *model) lost(b bookmark, err error) bool {
	lost := errors.Is(err, ErrLost)
	if lost && !b.mayBeOld || !lost && !m.has(b) {
		m.t.Fatalf("at %v in %s: got %v", b.position, b.room, err)
	} else if lost {
		m.seen["lost"]++
	}
	return lost
}

func (m *model) readOn(b bookmark) {
	v, err := m.tryRead(b.room, b.position)
	if m.confirmed = len(m.history) - 1; m.lost(b, err) {
		return
	}
	check(m.t, err)
	l := m.logs()[b.room]
	switch {
	case v.snapshot != "" && (v.snapshot != l.snapshot || v.start != l.snapshotIndex):
		m.t.Fatalf("got the snapshot %.9s at %d, want %.9s at %d", v.snapshot, v.start, l.snapshot, l.snapshotIndex)
	case v.snapshot == "" && v.start > b.position.Index:
		m.seen["gap"]++
		if b.room != "chat" || l.snapshot != "" || m.size(b.room)+l.erasedBytes() < modelLimit-400 {
			m.t.Fatalf("%s has lost its entries up to %d", b.room, v.start)
		}
	}
	m.compare(v, l, uint64(len(l.entries)), false)
	m.bookmarks = append(m.bookmarks, bookmark{room: b.room, position: v.end, entries: l.entries})
}

func (m *model) snapshotAt(b bookmark) {
	if b.room == "chat" && m.random.IntN(8) > 0 { // a snapshot would end its trimming
		return
	}
	l, data, index := m.logs()[b.room], m.text(600), b.position.Index
	full := m.size(b.room)+len(data)-len(l.snapshot) > modelLimit
	q := roomwire.LogRequest{Room: b.room, LogPosition: b.position, Snapshot: uint64(m.made)}
	replaced, err := m.sendPart(&q, data)
	switch {
	case m.lost(b, err), m.refused(err, full):
	case replaced && index > l.snapshotIndex:
		m.seen["replaced"]++
		l.snapshot, l.snapshotIndex = data, index
		m.set(b.room, l)
	case !replaced && (index <= l.snapshotIndex || b.room == "chat"):
		m.seen["late"]++
	default:
		m.t.Fatalf("a snapshot at %d, after one at %d: replaced is %v", index, l.snapshotIndex, replaced)
	}
}

// kill loses the records after some moment.
func (m *model) kill(earliest int) {
	m.seen["kill"]++
	m.confirmed = earliest + m.random.IntN(len(m.history)-earliest)
	m.history = m.history[:m.confirmed+1]
	m.stop()
	m.journal.Close()
	synctest.Wait()
	at := m.history[m.confirmed]
	m.seen["kill at "+string(at.stage)]++
	disk, stream := m.disk.CrashAt(at.records), at.stream
	if stream != nil {
		if stream = stream.Crash(); m.random.IntN(4) == 0 {
			m.seen["export"]++
			disk, stream = exported(m.t, disk, stream), &blobtest.Stream{
				MaxMessage: stream.MaxMessage, Copies: stream.Copies, Overhead: stream.Overhead,
			}
			m.history, m.confirmed = []moment{{records: disk.Len(), logs: at.logs, stream: stream.Crash()}}, 0
		}
	}
	m.start(m.t, disk, stream)
	m.overQuota = false
	synctest.Wait()
}
