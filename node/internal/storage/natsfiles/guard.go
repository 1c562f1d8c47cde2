package natsfiles

import (
	"maps"
	"math"
	"os"
	"slices"
	"sort"
	"sync"
	"time"
)

// guardInterval is for how long a checked file is trusted. NATS usually keeps a file in memory for longer.
const guardInterval = 2 * time.Second

// A Guard checks a block file just before a running NATS reads it, because NATS would cut it off at a bad length.
// It is safe for concurrent use.
type Guard struct {
	Folder Folder

	mu      sync.Mutex
	streams map[string]*guardedStream
}

type guardedStream struct {
	store   store
	listed  time.Time
	blocks  []int
	checked map[int]checkedBlock
	damage  *Damage // found by the current call of Check
}

type checkedBlock struct {
	first uint64 // the sequence of its first message; 0 without one
	at    time.Time
	info  os.FileInfo // from before the check; may be nil
}

// overwritten reports whether the file has changed since the check without growing, as NATS's appends make it.
func (b checkedBlock) overwritten(now os.FileInfo) bool {
	return b.info != nil && now != nil && now.Size() == b.info.Size() && !now.ModTime().Equal(b.info.ModTime())
}

// Check returns the damage in the files that hold a stream's messages from first to last, or nil. It covers at most two
// of those files, because one request to NATS reads no further.
func (g *Guard) Check(stream string, first, last uint64) *Damage {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.streams == nil {
		g.streams = map[string]*guardedStream{}
	}
	if g.streams[stream] == nil {
		g.streams[stream] = &guardedStream{store: g.Folder.stream(stream), checked: map[int]checkedBlock{}}
	}
	return g.streams[stream].check(first, last)
}

func (s *guardedStream) check(first, last uint64) *Damage {
	s.damage = nil
	s.list()
	behind := sort.Search(len(s.blocks), func(i int) bool { return s.firstFrom(i) > first })
	if behind > 0 {
		s.checkUnlessRecent(behind - 1)
	}
	if behind < len(s.blocks) && s.firstFrom(behind) <= last {
		s.checkUnlessRecent(behind)
	}
	return s.damage
}

func (s *guardedStream) list() {
	if time.Since(s.listed) < guardInterval {
		return
	}
	blocks, err := s.store.blocks()
	if err != nil {
		return // the next call tries again
	}
	s.blocks = blocks
	s.listed = time.Now()
	maps.DeleteFunc(s.checked, func(number int, _ checkedBlock) bool {
		_, exists := slices.BinarySearch(s.blocks, number)
		return !exists
	})
}

// firstFrom returns the first sequence in the blocks from position i on.
func (s *guardedStream) firstFrom(i int) uint64 {
	for ; i < len(s.blocks); i++ {
		block, known := s.checked[s.blocks[i]]
		if !known || block.first == 0 && i == len(s.blocks)-1 {
			block = s.checkUnlessRecent(i)
		}
		if block.first > 0 {
			return block.first
		}
	}
	return math.MaxUint64
}

func (s *guardedStream) checkUnlessRecent(i int) checkedBlock {
	number := s.blocks[i]
	info, _ := os.Stat(s.store.blockPath(number)) // the check handles a file that cannot be read
	if block := s.checked[number]; time.Since(block.at) < guardInterval && !block.overwritten(info) {
		return block
	}
	d, file, err := s.store.checkRunningBlock(number, i == len(s.blocks)-1)
	if err != nil {
		return s.checked[number] // the next call tries again
	}
	if d != nil {
		s.damage = d
		return checkedBlock{first: file.first}
	}
	s.checked[number] = checkedBlock{file.first, time.Now(), info}
	return s.checked[number]
}
