//go:build amd64 || arm64

package damagetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/process"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

const (
	// loadRest keeps the load from filling the disk while a fault lasts.
	loadRest = 50 * time.Millisecond
	// keptLogs is how many logs a seed leaves for the next. They are more than fit in memory.
	keptLogs = 40
	// runningTime is how long a strike waits for its point in a running node.
	runningTime = 4 * time.Second
	// firstReadsTime is how long a recovery lasts after /readyz, since NATS loads files when they are first read.
	firstReadsTime = time.Second
	// maxDraws bounds the points that a seed tries. A node does not reach each point in each run.
	maxDraws = 20
)

// A stage is a part of a node's life.
type stage string

const (
	creating   stage = "at the first start"
	running    stage = "under load"
	stopping   stage = "at a stop"
	recovering stage = "at the start after a kill"
)

func TestSystemCallsOfASingleNode(t *testing.T) {
	tier.Integration(t)
	sweepCalls(t, 2, func(t *testing.T) []*node { return []*node{newNode(t)} })
}

func TestSystemCallsOfAMember(t *testing.T) {
	tier.Long(t)
	sweepCalls(t, 2, newMembers)
}

func sweepCalls(t *testing.T, short int, newNodes func(*testing.T) []*node) {
	t.Parallel()
	eachSeries(t, short, func(t *testing.T, first, end int, outcomes *tally) {
		s := newCallSite(t, newNodes(t), []string{faultOf(first).call, faultOf(end - 1).call})
		for seed := first; seed < end; seed++ {
			s.runSeed(seed, outcomes)
		}
	})
}

// A callSite is a site with one node whose system calls can fail.
type callSite struct {
	*site
	victim   *node
	injector injector
}

// newCallSite starts the nodes, and takes the victim through every stage to learn its points.
func newCallSite(t *testing.T, nodes []*node, calls []string) *callSite {
	s := &callSite{site: newSite(t, nodes), victim: nodes[0]}
	s.injector.counts = map[point]int{}
	intercept(t, s.victim, calls, s.injector.decide)
	if len(nodes) > 1 {
		startAll(nodes...)
	}
	for _, at := range []stage{creating, running, stopping, recovering} {
		s.pass(at, nil, newRandom(0))
	}
	return s
}

func (s *callSite) runSeed(seed int, outcomes *tally) {
	random := newRandom(seed)
	fault := faultOf(seed)
	counts := s.injector.pointsOf(fault.call)
	known := slices.ContainsFunc(knownFailures, func(seed int) bool { return faultOf(seed) == fault })
	if known {
		maps.DeleteFunc(counts, func(p point, _ int) bool { return isBlock(p.file) })
		outcomes.add("known to fail on block files, which were spared: "+fault.String(), 1)
	}
	if len(counts) == 0 {
		outcomes.add("not called: "+fault.call, 1)
		return
	}
	// NATS makes these calls only after its cache was collected, or a kill has torn a record.
	incidental := fault.call == "lseek" || fault.call == "ftruncate"
	draws := maxDraws
	if incidental {
		draws = 2
	}
	for draw := range draws {
		p := drawPoint(counts, random)
		hit := newStrike(fault, p.file, random.IntN(counts[p])>>draw)
		hit.sparesBlocks = known
		if fault.lasting || fault.errno == 0 {
			hit.duration = time.Second + time.Duration(random.Int64N(int64(4*time.Second)))
		}
		s.t.Logf("seed %d: %v (%v) %s, after %d calls on %s", seed, fault, hit.duration, p.stage, hit.skip, p.file)
		outcome := s.pass(p.stage, hit, random)
		if closed(hit.began) {
			s.t.Logf("seed %d: %v; %s", seed, hit, outcome)
			s.expectNoHarm(random)
			outcomes.add("call: "+fault.call, 1)
			outcomes.add("fault: "+fault.effect(), 1)
			outcomes.add("struck "+string(p.stage), 1)
			outcomes.add("the node "+outcome, 1)
			return
		}
	}
	if !incidental {
		s.t.Fatalf("seed %d: the fault has never struck", seed)
	}
	outcomes.add("not called again: "+fault.call, 1)
}

// drawPoint picks a stage and then a kind of file, so that rare calls are hit as often as frequent ones.
func drawPoint(counts map[point]int, random *rand.Rand) point {
	points := slices.SortedFunc(maps.Keys(counts), func(a, b point) int {
		return cmp.Or(cmp.Compare(a.stage, b.stage), cmp.Compare(a.file, b.file))
	})
	for {
		at := []stage{creating, running, running, stopping, recovering, recovering}[random.IntN(6)]
		there := slices.DeleteFunc(slices.Clone(points), func(p point) bool { return p.stage != at })
		if len(there) > 0 {
			return there[random.IntN(len(there))]
		}
	}
}

// pass takes the victim through a stage under load, and back into service. The strike may be nil.
func (s *callSite) pass(at stage, hit *strike, random *rand.Rand) (outcome string) {
	if at == creating {
		s.emptyVictim()
	}
	stopLoad := s.startLoad(s.nodes[random.IntN(len(s.nodes))], loadRest)
	defer stopLoad()
	stopReads := s.startReads()
	defer stopReads()
	if at == stopping || at == recovering {
		pause(random, time.Second)
	}
	if at == recovering {
		s.victim.stop(true)
	}
	s.injector.set(at, hit)
	switch at {
	case creating:
		s.launchVictim(hit)
	case recovering:
		s.launchVictim(hit)
		awaitStrike(hit, firstReadsTime)
	case running:
		s.keepRunning(hit)
	case stopping:
		s.stopVictim(hit)
	}
	if hit != nil && closed(hit.began) {
		s.expectNoConfirmation(hit)
		<-hit.ended
	}
	s.injector.set("", nil)
	return s.awaitService(hit)
}

// emptyVictim removes the data folder. A member then gets its copy from the others.
func (s *callSite) emptyVictim() {
	s.victim.stop(true)
	testbed.Check(s.t, os.RemoveAll(s.victim.data))
	if len(s.nodes) == 1 {
		s.confirmed = workload{logs: map[string][]string{}}
	}
}

// launchVictim returns when the node is ready, has exited or is hit.
func (s *callSite) launchVictim(hit *strike) {
	testbed.Check(s.t, s.victim.Launch(s.t.Context()))
	err := s.victim.Await(s.t.Context(), "/readyz", func() bool {
		return hit != nil && closed(hit.began) || s.victim.ready()
	})
	if !errors.Is(err, process.ErrExited) {
		testbed.Check(s.t, err)
	}
}

// awaitStrike returns when a strike has begun, or after the limit. The strike may be nil.
func awaitStrike(hit *strike, limit time.Duration) {
	var began <-chan struct{}
	if hit != nil {
		began = hit.began
	}
	select {
	case <-began:
	case <-time.After(limit):
	}
}

// startReads reads the confirmed logs through the victim. A fault may delay a read, but no log may count as damaged.
func (s *callSite) startReads() (stop func()) {
	rooms := s.confirmedRooms()
	ctx, cancel := context.WithCancel(s.t.Context())
	var group sync.WaitGroup
	group.Go(func() {
		for i := 0; len(rooms) > 0 && ctx.Err() == nil; i++ {
			room := rooms[i%len(rooms)]
			if _, body := request(ctx, s.victim, "GET", "logs/"+room, ""); strings.Contains(body, "log-damaged") {
				s.t.Errorf("%s is reported as damaged", room)
				return
			}
			time.Sleep(loadRest)
		}
	})
	return func() {
		cancel()
		group.Wait()
	}
}

func (s *callSite) confirmedRooms() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.confirmed.rooms()
}

// keepRunning returns when the node is hit, or the strike has waited in vain. Without a strike, it returns when the
// node has offloaded a log and compacted its journal.
func (s *callSite) keepRunning(hit *strike) {
	if hit != nil {
		awaitStrike(hit, runningTime)
		return
	}
	eventually(s.t, "a log is offloaded", func() bool { return len(s.victim.storedEntries("*_logs")) > 0 })
	eventually(s.t, "the journal is compacted", func() bool {
		blocks := s.victim.blockFiles("*_journal")
		return len(blocks) > 0 && filepath.Base(blocks[0]) != "1.blk"
	})
}

func (s *callSite) stopVictim(hit *strike) {
	err := s.victim.Stop(syscall.SIGTERM, timeouts.Long)
	if err != nil {
		s.expectCause(hit, err)
	}
	fmt.Fprintf(&s.victim.history, "%s-- stopped\n", s.victim.Output())
}

// expectNoConfirmation sends to a single node while it can store nothing. Its data would outlive a kill in the page
// cache, so the other checks cannot see a confirmation that comes too early.
func (s *callSite) expectNoConfirmation(hit *strike) {
	if len(s.nodes) > 1 || !hit.lasting || hit.call != "fsync" && hit.call != "pwrite" {
		return
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), hit.duration)
	defer cancel()
	for !closed(hit.ended) {
		stored := post(ctx, s.victim, "queues/orders", "during the fault")
		if stored && !closed(hit.ended) {
			s.t.Fatalf("a send was confirmed while %v", hit.callFault)
		}
		time.Sleep(loadRest)
	}
}

// awaitService waits until all nodes are ready, and the victim confirms a send. It starts the victim once, if that
// was stopped or has exited with the cause.
func (s *callSite) awaitService(hit *strike) (outcome string) {
	serves := func() bool { return s.victim.ready() && post(s.t.Context(), s.victim, "queues/churn", "probe") }
	outcome = "stopped"
	if s.victim.PID() != 0 {
		outcome = "recovered by itself"
		if err := s.victim.Await(s.t.Context(), "service after the fault", serves); err != nil {
			s.expectCause(hit, err)
			s.victim.stop(true)
			outcome = "exited with the cause"
		}
	}
	if s.victim.PID() == 0 {
		testbed.Check(s.t, s.victim.Launch(s.t.Context()))
		testbed.Check(s.t, s.victim.Await(s.t.Context(), "service after a new start", serves))
	}
	for _, n := range s.nodes {
		eventually(s.t, "all nodes are ready", n.ready)
	}
	return outcome
}

// expectCause accepts the victim's end only if its last line names the error of the strike.
func (s *callSite) expectCause(hit *strike, err error) {
	if hit == nil || hit.errno == 0 || !closed(hit.began) || errors.Is(err, context.DeadlineExceeded) {
		s.t.Fatalf("%.300v", err)
	}
	if line := s.victim.lastLine(); !strings.Contains(line, hit.errno.Error()) {
		s.t.Fatalf("the node has exited without naming the cause: %s", line)
	}
}

var claimOfDamage = regexp.MustCompile(`.*(is damaged|restore a backup|fetches its copy).*`)

// expectNoHarm checks that all confirmed data is there, and that no node has taken a file for damaged.
func (s *callSite) expectNoHarm(random *rand.Rand) {
	s.expectConfirmed(s.victim)
	for _, n := range s.nodes {
		if len(s.nodes) > 1 {
			expectWholeCopy(n, &s.confirmed)
		}
		if claim := claimOfDamage.FindString(n.history.String() + n.Output()); claim != "" {
			s.t.Fatalf("%s has only healthy files, but says: %s", n.data, claim)
		}
	}
	expectNoAlarm(s.nodes...)
	for rooms := s.confirmed.rooms(); len(rooms) > keptLogs; rooms = s.confirmed.rooms() {
		s.confirmed.delete(s.victim, rooms[random.IntN(len(rooms))])
	}
}
