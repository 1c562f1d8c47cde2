package endurance_test

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"path"
	"runtime"
	"slices"
	"strings"
)

const (
	profileRate     = 16 << 10 // bytes between the samples of the heap profile
	spareBytes      = 2_000_000
	sparePerMember  = 1_000_000 // for the caches of each further node, which include those of its NATS server
	spareGoroutines = 20        // for periodic tasks that happen to be running
)

// writeBuffers is where NATS allocates up to 8 MB for each stream that is being written. It frees them about when the
// samples are taken, so they are not counted. They are large enough that the profile has them all.
const writeBuffers = "server.getMsgBlockBuf:"

// A sample is what the process holds at one moment.
type sample struct {
	bytes, goroutines int
	// These say where the bytes were allocated, and where the goroutines wait.
	bytesAt, goroutinesAt map[string]int
}

func takeSample() sample {
	for range 3 { // pools and finalizers each outlive a collection
		runtime.GC()
	}
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	bytesAt := heapProfile()
	bytes := int(stats.HeapAlloc)
	for place, size := range bytesAt {
		if strings.Contains(place, writeBuffers) {
			bytes -= size
			delete(bytesAt, place)
		}
	}
	return sample{bytes, runtime.NumGoroutine(), bytesAt, goroutineProfile()}
}

func (s sample) String() string {
	return fmt.Sprintf("%.2f MB in %d goroutines", float64(s.bytes)/1e6, s.goroutines)
}

func (s sample) exceeds(young sample, nodes int) bool {
	spare := spareBytes + (nodes-1)*sparePerMember
	return s.bytes > young.bytes+max(young.bytes/10, spare) || s.goroutines > young.goroutines+spareGoroutines
}

func (s sample) growthSince(young sample) string {
	return largestIncreases(young.bytesAt, s.bytesAt, "bytes") +
		largestIncreases(young.goroutinesAt, s.goroutinesAt, "goroutines")
}

func largestIncreases(before, after map[string]int, unit string) string {
	increase := func(place string) int { return after[place] - before[place] }
	places := slices.Collect(maps.Keys(after))
	slices.SortFunc(places, func(a, b string) int { return cmp.Compare(increase(b), increase(a)) })
	var text strings.Builder
	for _, place := range places[:min(len(places), 25)] {
		if increase(place) > 0 {
			fmt.Fprintf(&text, "%+9d %s  %s\n", increase(place), unit, place)
		}
	}
	return text.String()
}

func heapProfile() map[string]int {
	bytes := map[string]int{}
	read := func(records []runtime.MemProfileRecord) (int, bool) { return runtime.MemProfile(records, false) }
	for _, r := range profileRecords(read) {
		size := float64(r.InUseBytes()) / float64(r.InUseObjects())
		sampledShare := 1 - math.Exp(-size/profileRate)
		bytes[placeOf(r.Stack())] += int(float64(r.InUseBytes()) / sampledShare)
	}
	return bytes
}

func goroutineProfile() map[string]int {
	counts := map[string]int{}
	for _, r := range profileRecords(runtime.GoroutineProfile) {
		counts[placeOf(r.Stack())]++
	}
	return counts
}

func profileRecords[T any](read func([]T) (int, bool)) []T {
	var records []T
	for {
		n, complete := read(records)
		if complete {
			return records[:n]
		}
		records = make([]T, 2*n)
	}
}

// placeOf names the innermost three calls of a stack that are outside the standard library, or else its outermost call.
func placeOf(stack []uintptr) string {
	var calls []string
	var frame runtime.Frame
	for frames, more := runtime.CallersFrames(stack), true; more && len(calls) < 3; {
		frame, more = frames.Next()
		if strings.HasPrefix(frame.Function, "github.com/") {
			calls = append(calls, fmt.Sprint(path.Base(frame.Function), ":", frame.Line))
		}
	}
	return cmp.Or(strings.Join(calls, " < "), frame.Function)
}
