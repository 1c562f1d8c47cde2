//go:build linux

package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/hyroute/hyroute/bench/internal/cputime"
)

// cpuTimes are what processes have used so far, by their numbers.
type cpuTimes map[int]time.Duration

// since is what they have used since before. What has ended in between is not in it: its last use is not known, and the
// processes of a tab that was closed end some time later.
func (c cpuTimes) since(before cpuTimes) time.Duration {
	var sum time.Duration
	for id, used := range c {
		sum += used - before[id]
	}
	return sum
}

// known remembers each process's parent. Reading them all for every turn would take a quarter of a comparison's time.
var known struct {
	sync.Mutex
	parents map[int]int
}

// readParents returns the parent of every process.
func readParents() (map[int]int, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	known.Lock()
	defer known.Unlock()
	parents := make(map[int]int, len(entries))
	for _, entry := range entries {
		id, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue // not a process
		}
		parent, ok := known.parents[id]
		if !ok {
			text, err := os.ReadFile(filepath.Join("/proc", entry.Name(), "stat"))
			if err != nil {
				continue // it has ended
			}
			// The command's name, in brackets, may hold anything. After it come the state and the parent.
			var state string
			if _, err := fmt.Sscan(string(text[bytes.LastIndexByte(text, ')')+1:]), &state, &parent); err != nil {
				return nil, fmt.Errorf("process %d: %w", id, err)
			}
		}
		parents[id] = parent
	}
	known.parents = parents
	return parents, nil
}

// cpuOf looks at some processes and all that they started.
func cpuOf(roots ...int) (cpuTimes, error) {
	parents, err := readParents()
	if err != nil {
		return nil, err
	}
	wanted := map[int]bool{}
	for _, root := range roots {
		wanted[root] = true
	}
	times := cpuTimes{}
	for id := range parents {
		at := id
		for at != 0 && !wanted[at] {
			at = parents[at]
		}
		if at == 0 {
			continue
		}
		if used, err := cputime.Of(id); err == nil {
			times[id] = used
		}
	}
	return times, nil
}
