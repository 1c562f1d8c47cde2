package endurance_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/retention"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/wasm/wasmtest"
)

var (
	siteName    = flag.String("site", "", "run only this site of TestGo, in this process")
	featureName = flag.String("feature", "", "with -site, repeat only this feature")
	firstRounds = flag.Int("rounds", 0, "with -site, the number of first rounds")
)

// A site is a domain with two long-lived Go clients. All of it is in one process, whose memory is measured.
type site struct {
	name        string
	nodes       int
	durable     bool
	wazero      bool // the long-lived clients run the WebAssembly core
	direct      bool // the clients use WebRTC
	features    []feature
	short, long int // the number of first rounds
}

var sites = []site{
	{name: "memory", nodes: 1, features: features, short: 40, long: 400},
	{name: "wazero", nodes: 1, wazero: true, features: clientFeatures, short: 20, long: 200},
	{name: "data", nodes: 1, durable: true, features: features, short: 20, long: 150},
	{name: "cluster", nodes: 3, durable: true, features: features, short: 10, long: 80},
	{name: "direct", nodes: 1, direct: true, features: directFeatures, short: 10, long: 200},
}

const (
	// longestRetention covers the longest that the manual states: a name expires after an hour, and is known as
	// offline for another day.
	longestRetention = 26 * time.Hour

	// In real time all ages are cut to shrunkAge. What a vanished client leaves passes several of them in turn.
	shrunkAge       = 5 * time.Second
	shrunkRetention = 25 * time.Second
)

// virtual reports whether the site can run in virtual time, which NATS and WebRTC cannot.
func (s site) virtual() bool { return !s.durable && !s.direct }

func (s site) rounds() int {
	switch {
	case *firstRounds > 0:
		return *firstRounds
	case *long:
		return s.long
	}
	return s.short
}

func TestGo(t *testing.T) {
	if testing.Short() {
		t.Skip("takes minutes")
	}
	if *siteName != "" {
		runSite(t, *siteName)
		return
	}
	t.Parallel()
	var all sync.WaitGroup // the sites mostly wait, so -parallel need not limit them
	for _, s := range sites {
		all.Go(func() { t.Run(s.name, s.runInChild) })
	}
	all.Wait()
}

func (s site) runInChild(t *testing.T) {
	arguments := []string{"-test.run=^TestGo$", "-test.v", "-site=" + s.name, fmt.Sprint("-long=", *long)}
	if deadline, ok := t.Deadline(); ok {
		arguments = append(arguments, fmt.Sprint("-test.timeout=", time.Until(deadline)*9/10))
	}
	output, err := exec.CommandContext(t.Context(), os.Args[0], arguments...).CombinedOutput()
	t.Logf("\n%s", output)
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
		t.Fatalf("the site has no feature %q", *featureName)
	}
	var module []byte
	if s.wazero {
		module = wasmtest.Module(t)
	}
	runtime.MemProfileRate = profileRate
	retention.LimitCount(s.rounds())
	if s.virtual() {
		synctest.Test(t, func(t *testing.T) { s.endure(t, module) })
		return
	}
	retention.LimitAge(shrunkAge)
	s.endure(t, module)
}

// endure compares the site after its first rounds with the site after ten times as many.
func (s site) endure(t *testing.T, module []byte) {
	w := newWorld(t, s, module)
	w.repeat(s.rounds())
	w.awaitRetention()
	young := takeSample()
	costs := map[string]work{}
	for _, f := range s.features {
		costs[f.name] = w.measure(f)
	}

	w.repeat(9 * s.rounds())
	w.awaitRetention()
	old := takeSample()
	// On a busy machine the clean-up can be late. A leak stays however long the test waits.
	for deadline := time.Now().Add(timeouts.Long); !s.virtual() && old.exceeds(young) && time.Now().Before(deadline); {
		time.Sleep(shrunkAge)
		old = takeSample()
	}
	t.Logf("after %d rounds: %v; after %d: %v", s.rounds(), young, 10*s.rounds(), old)
	if old.exceeds(young) {
		t.Error("the memory or the number of goroutines has grown")
	}
	if t.Failed() || *firstRounds > 0 {
		t.Logf("what grew most:\n%s", old.growthSince(young))
	}
	for _, f := range s.features {
		w.checkWork(t, f, costs[f.name])
	}
}
