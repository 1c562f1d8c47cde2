package roomlog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/nonblocking"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/storage/blob"
	"github.com/hyroute/hyroute/node/internal/storage/blob/blobtest"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

const (
	spaceLimit   = 64 << 20 // the quota, or the disk without its reserve
	spaceReserve = 16 << 20
	// partWeight is what a part takes in a file. With that, a few bytes of logs fill a disk.
	partWeight = 64 << 10
	partBytes  = 200
)

// A sharedDisk has a journal and the files of a stream.
type sharedDisk struct {
	*journaltest.Log
	files blobtest.Files
}

func (d sharedDisk) Space() (free, reserve int64) {
	return spaceLimit + spaceReserve - d.files.Bytes(), spaceReserve
}

// A spaceModel fills a quota or a disk with closed logs, and gets rid of some of them.
type spaceModel struct {
	*node
	random *rand.Rand
	quota  bool
	files  blobtest.Files
	logs   map[string]string
	made   int
	kills  int
	puts   atomic.Int64
	peak   atomic.Int64 // of the files

	expiring atomic.Pointer[map[string]bool]
	killAt   atomic.Pointer[Stage]
	killed   atomic.Pointer[moment]
}

// TestDeletingFreesSpace checks, for any sizes and order, that the files stay within the limit, that the room of
// deleted logs can be used again, that the other logs stay whole, and that the moving ends.
func TestDeletingFreesSpace(t *testing.T) {
	tier.Integration(t)
	kills := 0
	const usualSeeds = 12
	for seed := range tier.EachSeed(usualSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newSpaceModel(t, seed)
				m.fill(m.mostParts())
				for range 3 {
					m.round()
				}
				m.checkLogs()
				m.checkEmpty(slices.Collect(maps.Keys(m.logs))...)
				kills += m.kills
			})
		})
	}
	if tier.Narrowed(usualSeeds) {
		return
	}
	if kills == 0 {
		t.Error("no node was killed while it freed space")
	}
}

func newSpaceModel(t *testing.T, seed uint64) *spaceModel {
	m := &spaceModel{random: rand.New(rand.NewPCG(seed, 2)), quota: seed%2 == 0, logs: map[string]string{}}
	m.expiring.Store(&map[string]bool{})
	stream := &blobtest.Stream{MaxMessage: partBytes, Overhead: partWeight, Copies: []int{1, 1, 3}[seed%3]}
	m.start(t, &journaltest.Log{Slack: 1 << 20}, stream, true)
	return m
}

func (m *spaceModel) retention(room string) destinations.RoomLog {
	if (*m.expiring.Load())[room] {
		return destinations.RoomLog{MaxBytes: forever.MaxBytes, MaxAge: time.Second}
	}
	return forever
}

// start starts a node, which without packs is like one of 0.4.0.
func (m *spaceModel) start(t *testing.T, disk *journaltest.Log, stream *blobtest.Stream, packs bool) {
	files := blobtest.Files{Stream: stream}
	stream.SetFault(func(_ context.Context, request string) error {
		if request == "delete" {
			time.Sleep(time.Millisecond)
		} else if request == "stored" {
			m.puts.Add(1)
			m.peak.Store(max(m.peak.Load(), files.Bytes()))
		}
		return nil
	})
	n := start(t, nil, m.retention, func(n *node) {
		offloadTo(stream, Policy{Idle: 100 * time.Millisecond, Observe: func(stage Stage) {
			if wanted := m.killAt.Load(); wanted != nil && *wanted == stage && m.killAt.CompareAndSwap(wanted, nil) {
				var recorder stageRecorder
				recorder.note(n, stage)
				m.killed.Store(&recorder.moments[0])
			}
		}})(n)
		if packs {
			n.offloader.Files = files
		}
	})
	var log journal.Log = sharedDisk{disk, files}
	if m.quota {
		log = disk
	}
	j, err := journal.Open(t.Context(), log, disk.Slack, slog.New(slog.DiscardHandler))
	check(t, err)
	t.Cleanup(j.Close)
	n.disk, n.journal = disk, j
	check(t, n.Restore(j))
	check(t, n.broker.Restore(j))
	if m.quota {
		j.SetQuota(spaceLimit)
	}
	m.node, m.files = n.run(), files
	synctest.Wait()
}

func (m *spaceModel) restart(at moment, packs bool) {
	m.stop()
	m.journal.Close()
	synctest.Wait()
	m.start(m.t, m.disk.CrashAt(at.records), at.stream, packs)
}

func (m *spaceModel) now() moment {
	synctest.Wait()
	return moment{records: m.disk.Len(), stream: m.stream.Crash()}
}

// needed returns what the logs take in files without waste.
func (m *spaceModel) needed() int64 { return m.Stats().BlobBytes + int64(m.stream.Len()*partWeight) }

// add writes a few logs, lets them leave the journal, and reports whether there was room.
func (m *spaceModel) add(mostParts int) bool {
	defer time.Sleep(300 * time.Millisecond)
	if stats := m.Stats(); stats.Offloaded < stats.Logs { // in the journal they lack their weight, and would pile up
		return false
	}
	for parts := 0; parts < 24; {
		m.made++
		size := m.random.IntN(mostParts * partBytes)
		room, entry := fmt.Sprintf("room%05d", m.made), fmt.Sprint(m.made, strings.Repeat("x", size))
		err := m.append(room, 1, 1, entry)
		if errors.Is(err, ErrDiskFull) {
			return false
		}
		check(m.t, err)
		m.logs[room] = entry
		parts += size/partBytes + 1
	}
	return true
}

// addUntilRefused adds logs until they have been refused for longer than the offloader ever waits.
func (m *spaceModel) addUntilRefused(mostParts int) {
	for accepted := time.Now(); time.Since(accepted) < maxBackoff*3/2; {
		if m.add(mostParts) {
			accepted = time.Now()
		}
		if m.peak.Load() > spaceLimit+spaceReserve {
			m.t.Fatalf("the files have taken %d MiB", m.peak.Load()>>20)
		}
	}
}

// fill checks that logs can take nearly all the space.
func (m *spaceModel) fill(mostParts int) {
	const wanted = spaceLimit - blob.FileSize/2
	m.addUntilRefused(mostParts)
	// The offloader's one try in that time may have met a scrub's copies. Then add has held back, not the node.
	if stats := m.Stats(); m.needed() < wanted && stats.Offloaded < stats.Logs {
		m.addUntilRefused(mostParts)
	}
	if m.needed() < wanted {
		m.t.Fatalf("logs are refused while %d of %d MiB are needed", m.needed()>>20, m.files.Bytes()>>20)
	}
}

func (m *spaceModel) mostParts() int { return []int{1, 4, 40}[m.random.IntN(3)] }

// choose returns rooms here and there, every few, or a run of them.
func (m *spaceModel) choose() (chosen []string) {
	rooms := slices.Sorted(maps.Keys(m.logs))
	share, order := []float64{.04, .2, .45, .8}[m.random.IntN(4)], m.random.IntN(4)
	for i, room := range rooms {
		place := float64(i) / float64(len(rooms))
		if []float64{m.random.Float64(), float64(i%25) / 25, place, 1 - place}[order] < share {
			chosen = append(chosen, room)
		}
	}
	m.random.Shuffle(len(chosen), func(a, b int) { chosen[a], chosen[b] = chosen[b], chosen[a] })
	return chosen
}

// scattered returns two rooms in five, which leaves each file more than half full.
func (m *spaceModel) scattered() (chosen []string) {
	for i, room := range slices.Sorted(maps.Keys(m.logs)) {
		if i%5 == 1 || i%5 == 3 {
			chosen = append(chosen, room)
		}
	}
	return chosen
}

func (m *spaceModel) remove(rooms []string, expire bool) {
	expiring := map[string]bool{}
	for _, room := range rooms {
		delete(m.logs, room)
		expiring[room] = true
		if !expire {
			m.Delete(&roomwire.LogRequest{Room: room})
		}
	}
	m.expiring.Store(&expiring)
	nonblocking.Signal(m.sweepNow)
	synctest.Wait()
}

func (m *spaceModel) round() {
	if m.files.Replicated() {
		m.files.Replace(m.random.IntN(3))
	}
	m.remove(m.choose(), m.random.IntN(3) == 0)
	if m.random.IntN(2) == 0 {
		m.killAt.Store(&[]Stage{StagePacking, StagePacked, StageDeleting}[m.random.IntN(3)])
		time.Sleep(5 * time.Second)
		m.killAt.Store(nil)
		if at := m.killed.Swap(nil); at != nil {
			m.kills++
			m.restart(*at, true)
		}
	}
	if m.random.IntN(2) == 0 {
		m.checkRest()
	}
	m.fill(m.mostParts())
}

// longestScrub is the time from a deletion until its scrub has ended.
const longestScrub = 5 * time.Minute

func (m *spaceModel) checkRest() {
	time.Sleep(longestScrub)
	before := m.puts.Load()
	time.Sleep(2 * time.Minute)
	if m.puts.Load() != before {
		m.t.Fatal("an idle node goes on moving parts")
	}
	if waste := m.files.Bytes() - m.needed(); waste > 2*blob.FileSize+blob.FileSize/8 {
		m.t.Fatalf("%d KiB of the files stay unused", waste>>10)
	}
}

func (m *spaceModel) checkLogs() {
	for room, entry := range m.logs {
		m.holds(room, entry)
	}
}

// Waste that an earlier release has left beyond the quota is freed, and writers need not wait for all of that.
func TestInheritedWaste(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSpaceModel(t, 0)
		m.restart(m.now(), false)
		for m.files.Bytes() < spaceLimit*3/2 {
			m.add(1)
		}
		m.remove(m.scattered(), false)
		time.Sleep(time.Minute)
		m.restart(m.now(), true)
		for m.append("early", 1, 1, "x") != nil && m.files.Bytes() > spaceLimit*5/4 {
			time.Sleep(time.Millisecond)
		}
		m.holds("early", "x")
		m.checkRest()
		m.peak.Store(0)
		m.fill(1)
		m.checkLogs()
	})
}

// withHoles returns a model on a full disk that is about to pack its files.
func withHoles(t *testing.T) *spaceModel {
	m := newSpaceModel(t, 1)
	m.fill(1)
	m.remove(m.scattered(), false)
	return m
}

func TestReadersFollowPartsThatMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := withHoles(t)
		m.loader.reads = make(chan struct{}, len(m.logs))
		began, failures := time.Now(), m.Counters().Failures
		m.stream.SetFault(func(_ context.Context, request string) error {
			if request == "get" && time.Now().Equal(began) { // only the readers
				time.Sleep(5 * time.Second)
			}
			return nil
		})
		var readers sync.WaitGroup
		for room, entry := range m.logs {
			readers.Go(func() {
				if v, err := m.tryRead(room, roomwire.LogPosition{}); err != nil || !slices.Equal(v.entries, []string{entry}) {
					t.Errorf("%s has %.9q: %v", room, v.entries, err)
				}
			})
		}
		readers.Wait()
		if m.files.Bytes() > spaceLimit*7/8 || m.Counters().Failures > failures {
			t.Errorf("nothing has moved, or readers have seen damage: %d bytes, %+v", m.files.Bytes(), m.Counters())
		}
	})
}

// damageSomeParts changes every seventh part, and returns their former content by sequence.
func (m *spaceModel) damageSomeParts() map[uint64][]byte {
	whole := map[uint64][]byte{}
	for sequence := uint64(1); sequence < spaceLimit/partWeight; sequence += 7 {
		if message, err := m.stream.Get(m.t.Context(), sequence); err == nil {
			whole[sequence] = message
			m.stream.Damage(sequence, append([]byte{^message[0]}, message[1:]...))
		}
	}
	return whole
}

func TestDamagedPartsDoNotHoldUpPacking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := withHoles(t)
		damaged := len(m.damageSomeParts())
		m.checkRest()
		for room, entry := range m.logs {
			v, err := m.tryRead(room, roomwire.LogPosition{})
			if errors.Is(err, ErrDamaged) {
				damaged--
			} else if !slices.Equal(v.entries, []string{entry}) {
				t.Fatalf("%s has %.9q: %v", room, v.entries, err)
			}
		}
		if damaged < 0 {
			t.Errorf("%d more logs than parts are damaged", -damaged)
		}
	})
}

func TestALogThatMovedAfterAFailedReadNoLongerCountsOnceItIsWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSpaceModel(t, 1)
		m.fill(1)
		whole := m.damageSomeParts()
		for room := range m.logs {
			_, _ = m.tryRead(room, roomwire.LogPosition{})
		}
		if m.Stats().MissingParts == 0 {
			t.Fatal("no read met the damage")
		}
		m.remove(m.scattered(), false)
		m.checkRest()
		for sequence, message := range whole {
			m.stream.Damage(sequence, message)
		}
		time.Sleep(2 * time.Minute)
		m.checkLogs()
		if missing := m.Stats().MissingParts; missing > 0 {
			t.Errorf("%d logs still count as damaged", missing)
		}
	})
}
