package journal_test

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

const (
	diskSize    = 1 << 20
	diskReserve = diskSize / 8
)

// A smallDisk is a log that fails if it is written beyond its size.
type smallDisk struct {
	journaltest.Log

	mu            sync.Mutex
	ends          []int64 // of the records
	keep, trimmed uint64  // how many records are obsolete, and how many were freed
}

func newSmallDisk() *smallDisk { return &smallDisk{ends: []int64{0}} }

func (d *smallDisk) Space() (free, reserve int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return diskSize - d.ends[len(d.ends)-1] + d.ends[d.trimmed], diskReserve
}

func (d *smallDisk) Append(ctx context.Context, record []byte, keep uint64) (uint64, error) {
	if free, _ := d.Space(); int64(len(record)) > free {
		return 0, errors.New("the disk has overflowed")
	}
	position, err := d.Log.Append(ctx, record, keep)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ends = append(d.ends, d.ends[len(d.ends)-1]+int64(len(record))); keep == 0 {
		keep = position
	}
	d.keep = keep - 1
	return position, err
}

func (d *smallDisk) Trim(ctx context.Context) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.trimmed = d.keep
	return d.Log.Trim(ctx)
}

type zeros int

func (n zeros) AppendTo(b []byte) []byte { return append(b, make([]byte, n)...) }

type store struct {
	*journal.Journal
	admission *journal.Admission
	t         *testing.T
}

func openStore(t *testing.T) store {
	j, err := journal.Open(t.Context(), newSmallDisk(), diskReserve/8, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(j.Close)
	return store{j, journaltest.Admission(j), t}
}

// add stores count entries in one record, unless they are refused even after compaction has come to rest.
func (s store) add(count, size int, reserve bool) (added []journal.Ref) {
	for try := 0; try < 2 && added == nil; try++ {
		s.Begin()
		if ticket, err := s.admission.Admit(journal.Request{Disk: count * (size + 8), Reserve: reserve}); err == nil {
			for range count {
				added = append(added, ticket.AddPaged(journal.Message, zeros(size)))
			}
		}
		s.Release()
		s.settle()
	}
	return added
}

func (s store) settle() {
	if synctest.Wait(); s.Err() != nil {
		s.t.Fatal(s.Err())
	}
}

func (s store) fill(size int, reserve bool) (all []journal.Ref) {
	for added := s.add(1, size, reserve); added != nil; added = s.add(1, size, reserve) {
		all = append(all, added...)
	}
	return all
}

// Whatever was admitted and stays, the room of everything else comes back.
func TestCompactionAlwaysMakesProgress(t *testing.T) {
	for seed := range tier.EachSeed(4) {
		synctest.Test(t, func(t *testing.T) {
			random, s := rand.New(rand.NewPCG(seed, 0)), openStore(t)
			var kept []uint64
			for round := range 4 {
				count := []int{1, 1, 3, 200}[random.IntN(4)]
				if s.Stats().LiveBytes < diskSize/4 {
					for _, r := range s.add(count, random.IntN(diskSize/4)/count, false) {
						kept = append(kept, r.ID)
					}
				}
				first := s.fill(2000+random.IntN(20_000), false)
				for _, r := range append(first, s.fill(500, true)...) {
					if s.Drop(r); random.IntN(4) == 0 {
						s.settle()
					}
				}
				s.settle()
				if len(first) == 0 && s.Stats().LiveBytes < diskSize/2 {
					t.Fatalf("seed %d, round %d: nothing was admitted: %+v", seed, round, s.Stats())
				}
			}
			found := 0
			if err := s.Read(kept, func(journal.Item) { found++ }); err != nil || found != len(kept) {
				t.Fatalf("seed %d: %d of %d entries are left: %v", seed, found, len(kept), err)
			}
		})
	}
}

func TestWhatCouldNotBeMovedIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if s := openStore(t); s.add(1, diskSize/2, false) != nil || s.add(1, diskSize/3, false) == nil {
			t.Errorf("half of the disk must be refused, and a third admitted: %+v", s.Stats())
		}
	})
}

// Clients that come and go on a full disk must not use up the part of the reserve that they need.
func TestGarbageInTheReserveIsFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openStore(t)
		s.fill(2000, false)
		for i := range 200 {
			added := s.add(1, 1000, true)
			if added == nil {
				t.Fatalf("client %d was refused: %+v", i, s.Stats())
			}
			s.Drop(added[0])
		}
	})
}

func TestLoweredQuotaLeavesABoundedReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openStore(t)
		s.add(100, 2000, false)
		s.SetQuota(10_000)
		plain, reserve := len(s.fill(1000, false)), len(s.fill(1000, true))
		if plain > 0 || reserve == 0 || reserve > 16 {
			t.Errorf("%d entries were admitted, and %d in the reserve", plain, reserve)
		}
	})
}

func TestConcurrentRequestsDoNotGetTheSameRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, admitted := openStore(t), 0
		s.Begin()
		defer s.Release()
		for range 100 {
			if _, err := s.admission.Admit(journal.Request{Disk: diskSize / 10}); err == nil {
				admitted++
			}
		}
		if admitted == 0 || admitted > 5 {
			t.Errorf("%d tenths of the disk were admitted before any was written", admitted)
		}
	})
}

// A limitedLog has the free space that a test sets, and fails once it has too many records.
type limitedLog struct {
	journaltest.Log
	free, reserve, most atomic.Int64
}

func (l *limitedLog) Space() (free, reserve int64) { return l.free.Load(), l.reserve.Load() }

func (l *limitedLog) Append(ctx context.Context, record []byte, keep uint64) (uint64, error) {
	if int64(l.Len()) > l.most.Load() {
		return 0, errors.New("compaction does not end")
	}
	return l.Log.Append(ctx, record, keep)
}

// However little room is left, a journal that nobody changes stops writing.
func TestCompactionComesToRest(t *testing.T) {
	seeds := []uint64{2466} // every segment that it writes again takes two records
	for seed := range tier.EachSeed(300) {
		seeds = append(seeds, seed)
	}
	for _, seed := range seeds {
		synctest.Test(t, func(t *testing.T) {
			random, log := rand.New(rand.NewPCG(seed, 0)), &limitedLog{}
			slack := []int64{4 << 10, 64 << 10, 1 << 20}[seed%3]
			j, err := journal.Open(t.Context(), log, slack, slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}
			defer j.Close()
			s := store{j, journaltest.Admission(j), t}
			var removers []func()
			for range 8 {
				log.most.Store(int64(log.Len()) + 2000)
				log.free.Store(1 << 30)
				log.reserve.Store(0)
				for range random.IntN(20) {
					if size := random.IntN(int(slack) / 64); random.IntN(4) == 0 {
						r := s.add(1, size, false)[0]
						removers = append(removers, func() { s.Drop(r) })
					} else {
						s.Begin()
						ticket, err := s.admission.Admit(journal.Request{Disk: size})
						if err != nil {
							t.Fatalf("seed %d: %v", seed, err)
						}
						e := ticket.AddValue(journal.Queue, zeros(size))
						s.Release()
						removers = append(removers, func() { s.Delete(e) })
					}
				}
				reserve := slack << random.IntN(3)
				log.reserve.Store(reserve)
				log.free.Store(reserve - random.Int64N(reserve*7/8))
				removers = slices.DeleteFunc(removers, func(remove func()) bool {
					gone := random.IntN(3) == 0
					if gone {
						remove()
						synctest.Wait()
					}
					return gone
				})
				if synctest.Wait(); s.Err() != nil {
					t.Fatalf("seed %d: %v: %+v", seed, s.Err(), s.Stats())
				}
			}
		})
	}
}

// A swingingLog has little of its reserve left, and another amount after each record, as when NATS frees whole files.
type swingingLog struct {
	limitedLog
	random *rand.Rand
}

func (l *swingingLog) Append(ctx context.Context, record []byte, keep uint64) (uint64, error) {
	if reserve := l.reserve.Load(); reserve > 0 {
		l.free.Store(reserve/8 + l.random.Int64N(reserve/4))
	}
	return l.limitedLog.Append(ctx, record, keep)
}

// With the reserve nearly gone, one change makes the journal write each entry at most once more.
func TestCompactionEndsInTheLastOfTheReserve(t *testing.T) {
	compactions := uint64(0)
	const usualSeeds = 200
	for seed := range tier.EachSeed(usualSeeds) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			log, slack := &swingingLog{random: rand.New(rand.NewPCG(seed, 2))}, int64(4<<10)<<(seed%5)
			log.free.Store(1 << 30)
			log.most.Store(5000)
			j, err := journal.Open(t.Context(), log, slack, slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}
			defer j.Close()
			s, largest := store{j, journaltest.Admission(j), t}, int(slack)>>(2+random.IntN(6))
			var refs []journal.Ref
			for range 12 {
				refs = append(refs, s.add(1+random.IntN(16), random.IntN(largest), false)...)
			}
			written, before := int64(log.Written()), s.Stats()
			log.reserve.Store(slack << random.IntN(4))
			s.Hold()
			for _, r := range refs {
				if random.IntN(4) == 0 {
					s.Drop(r)
				}
			}
			s.Release()
			s.settle()
			after, deletions := s.Stats(), int64(3*len(refs))
			if more := int64(log.Written()) - written; more > after.LiveBytes+deletions+2*slack/16+int64(largest) {
				t.Fatalf("seed %d: %d bytes were written after the last change: %+v", seed, more, after)
			}
			compactions += after.Compactions - before.Compactions
		})
	}
	if tier.Narrowed(usualSeeds) {
		return
	}
	if compactions == 0 {
		t.Error("no journal was compacted")
	}
}
