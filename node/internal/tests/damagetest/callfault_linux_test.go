//go:build amd64 || arm64

package damagetest

import (
	"fmt"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// A callFault is what happens to a kind of system call.
type callFault struct {
	call    string
	errno   unix.Errno // 0 for a hang
	lasting bool       // it also hits all later calls of the kind, for a while
}

func (f callFault) effect() string {
	effect := "hangs"
	if f.errno != 0 {
		effect = "gives " + unix.ErrnoName(f.errno)
	}
	if f.lasting {
		return effect + " for a while"
	}
	return effect + " once"
}

func (f callFault) String() string { return f.call + " " + f.effect() }

// faultOf returns every fault in turn. A series of seeds has one kind of call, so that the others run at full speed.
func faultOf(seed int) callFault {
	var all []callFault
	for _, call := range systemCalls {
		for _, errno := range []unix.Errno{unix.EIO, unix.ENOSPC, unix.EMFILE, unix.EROFS, 0} {
			all = append(all, callFault{call.name, errno, false}, callFault{call.name, errno, true})
		}
	}
	return all[(seed-1)%len(all)]
}

// A point is where a node makes a kind of call.
type point struct {
	call  string
	stage stage
	file  string // see kindOf
}

// A strike is a fault at one point.
type strike struct {
	callFault
	file         string
	skip         int           // how many calls at the point come before it
	duration     time.Duration // of a hang, or of a lasting error
	sparesBlocks bool          // see knownFailures

	began, ended chan struct{}
	path         string // of the first call that it has hit
	hits         int
}

func newStrike(fault callFault, file string, skip int) *strike {
	return &strike{callFault: fault, file: file, skip: skip, began: make(chan struct{}), ended: make(chan struct{})}
}

func (s *strike) String() string {
	return fmt.Sprintf("%v, first on %s, hit %d calls", s.callFault, s.path, s.hits)
}

func closed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}

// meet reports whether a call is hit.
func (s *strike) meet(call, path string) bool {
	if call != s.call || s.sparesBlocks && isBlock(path) {
		return false
	}
	if closed(s.began) {
		return s.lasting && !closed(s.ended)
	}
	if kindOf(path) != s.file {
		return false
	}
	s.skip--
	if s.skip >= 0 {
		return false
	}
	s.path = path
	close(s.began)
	time.AfterFunc(s.duration, func() { close(s.ended) })
	return true
}

// An injector applies a strike to a node's calls, or counts them while it has none.
type injector struct {
	mu     sync.Mutex
	stage  stage // empty between stages
	strike *strike
	counts map[point]int
}

// set begins a stage. The strike may be nil.
func (i *injector) set(at stage, s *strike) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.stage = at
	i.strike = s
}

// decide is a decider.
func (i *injector) decide(call, path string) (unix.Errno, <-chan struct{}) {
	i.mu.Lock()
	defer i.mu.Unlock()
	s := i.strike
	if s == nil {
		if i.stage != "" {
			i.counts[point{call, i.stage, kindOf(path)}]++
		}
		return 0, nil
	}
	hit := s.meet(call, path)
	if !hit {
		return 0, nil
	}
	s.hits++
	if s.errno == 0 {
		return 0, s.ended
	}
	return s.errno, nil
}

// pointsOf returns how often a kind of call was made at each point.
func (i *injector) pointsOf(call string) map[point]int {
	i.mu.Lock()
	defer i.mu.Unlock()
	points := map[point]int{}
	for p, count := range i.counts {
		if p.call == call {
			points[p] = count
		}
	}
	return points
}
