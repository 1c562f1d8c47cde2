package endurance_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/internal/testbed/wasmtest"
)

var (
	featureName = flag.String("feature", "", "repeat only this feature in TestGo")
	firstRounds = flag.Int("rounds", 0, "the number of first rounds in TestGo; it then always says what grew most")

	siteName      = flag.String("site", "", "for TestGo's child processes: the site to run")
	moduleOverlay = flag.String("module-overlay", "", "for TestGo's child processes: a flag for building the core")
)

// A site is a domain with two long-lived Go clients. All of it is in one process, whose memory is measured.
type site struct {
	name        string
	nodes       int
	durable     bool
	wazero      bool // the long-lived clients run the WebAssembly core
	store       bool // they save their sessions
	direct      bool // the clients use WebRTC
	fullSize    bool // no bound is shrunk
	features    []feature
	short, long int // the number of first rounds; 0 leaves the site out of that form
}

var sites = []site{
	{name: "memory", nodes: 1, features: features, short: 25, long: 80},
	{name: "wazero", nodes: 1, wazero: true, features: clientFeatures, short: 15, long: 50},
	{name: "store", nodes: 1, store: true, features: clientFeatures, long: 30},
	{name: "data", nodes: 1, durable: true, features: features, short: 15, long: 50},
	{name: "cluster", nodes: 3, durable: true, features: features, short: 18, long: 30},
	{name: "direct", nodes: 1, direct: true, features: directFeatures, short: 25, long: 80},
	{name: "full-size", nodes: 1, fullSize: true, features: []feature{{"lanes", (*round).lane}}, long: 1700},
}

const (
	// longestRetention covers the longest that the manual states: a name expires after an hour, and is known as
	// offline for another day.
	longestRetention = 26 * time.Hour

	// shortWait covers shortRetention, several of whose times a vanished client passes in turn.
	shortWait = 20 * time.Second
)

// virtual reports whether the site can run in virtual time, which NATS and WebRTC cannot.
func (s site) virtual() bool { return !s.durable && !s.direct }

func (s site) bounds() []bound {
	switch {
	case s.fullSize:
		return nil
	case s.virtual() && tier.IsLong():
		return smallCaches
	}
	return slices.Concat(smallCaches, shortRetention)
}

// retention returns the time after which nothing of a round may be left.
func (s site) retention() time.Duration {
	switch {
	case !s.virtual():
		return shortWait
	case tier.IsLong():
		return longestRetention
	}
	return time.Hour
}

// pause returns the time between rounds. With the real retention, the first rounds outlast the two hours for which
// keys are kept. Tables that age limits then reach their steady size, which a Go map keeps when it is emptied.
func (s site) pause() time.Duration {
	if !s.virtual() {
		return 50 * time.Millisecond // or callers that are still connected would fill the small cache of sessions
	}
	if tier.IsLong() && !s.fullSize {
		return 2 * time.Hour / time.Duration(s.rounds())
	}
	return 0
}

func (s site) rounds() int {
	switch {
	case *firstRounds > 0:
		return *firstRounds
	case tier.IsLong():
		return s.long
	}
	return s.short
}

func TestGo(t *testing.T) {
	tier.Integration(t)
	if *siteName != "" {
		runSite(t, *siteName)
		return
	}
	t.Parallel()
	commands := map[string][]string{} // by bounds
	var building sync.Mutex
	commandFor := func(t *testing.T, folder string, bounds []bound) []string {
		building.Lock()
		defer building.Unlock()
		key := fmt.Sprint(bounds)
		if commands[key] == nil {
			commands[key] = buildWith(t, folder, bounds)
		}
		return commands[key]
	}
	var all sync.WaitGroup // the sites often wait, so -parallel need not limit them
	for _, s := range sites {
		if s.rounds() == 0 {
			continue
		}
		folder := t.TempDir()
		all.Go(func() {
			t.Run(s.name, func(t *testing.T) { s.runInChild(t, commandFor(t, folder, s.bounds())) })
		})
	}
	all.Wait()
}

func (s site) runInChild(t *testing.T, command []string) {
	child := exec.CommandContext(t.Context(), command[0], command[1:]...)
	child.Args = append(child.Args, "-test.run=^TestGo$", "-test.v", "-site="+s.name, "-feature="+*featureName,
		fmt.Sprint("-rounds=", *firstRounds))
	if deadline, ok := t.Deadline(); ok {
		child.Args = append(child.Args, fmt.Sprint("-test.timeout=", time.Until(deadline)*9/10))
	}
	child.Env = append(os.Environ(), "TMPDIR="+t.TempDir()) // a child that panics removes nothing
	output, err := child.CombinedOutput()
	t.Logf("%v of processor time\n%s", child.ProcessState.UserTime().Round(time.Second), output)
	testbed.Check(t, err)
}

func runSite(t *testing.T, name string) {
	i := slices.IndexFunc(sites, func(s site) bool { return s.name == name })
	if i < 0 {
		t.Fatalf("there is no site %q", name)
	}
	s := sites[i]
	if *featureName != "" {
		s.features = slices.DeleteFunc(s.features, func(f feature) bool { return f.name != *featureName })
	}
	if len(s.features) == 0 {
		t.Skipf("the site has no feature %q", *featureName)
	}
	var module []byte
	if s.wazero {
		t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" "+*moduleOverlay)
		module = wasmtest.Module(t)
	}
	debug.SetGCPercent(400) // the heap is small, so collections would take most of the time
	runtime.MemProfileRate = profileRate
	if s.virtual() {
		synctest.Test(t, func(t *testing.T) { s.endure(t, module) })
		return
	}
	s.endure(t, module)
}

// endure compares the site after its first rounds with the site after ten times as many.
func (s site) endure(t *testing.T, module []byte) {
	w := newWorld(t, s, module)
	w.repeat(s.rounds())
	w.awaitRetention()
	young := takeSample()
	costs := w.measure()

	w.repeat(9 * s.rounds())
	w.awaitRetention()
	old := takeSample()
	// On a busy machine the clean-up can be late. A leak stays however long the test waits.
	for deadline := time.Now().Add(timeouts.Short); old.exceeds(young, s.nodes) && time.Now().Before(deadline); {
		time.Sleep(2 * time.Second)
		old = takeSample()
	}
	t.Logf("after %d rounds: %v; after %d: %v", s.rounds(), young, 10*s.rounds(), old)
	if old.exceeds(young, s.nodes) {
		t.Error("the memory or the number of goroutines has grown")
	}
	if t.Failed() || tier.IsLong() || *firstRounds > 0 {
		t.Logf("what grew most:\n%s", old.growthSince(young))
	}
	w.checkWork(t, costs)
}
