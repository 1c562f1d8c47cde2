package budget

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

func fill(b *Budget, kind Kind, held int) (err error) {
	for err == nil {
		err = b.Reserve(kind, 1000, held)
	}
	return err
}

func TestSmallerHoldersKeepRoom(t *testing.T) {
	b := New(100 << 20)
	for _, c := range []struct{ held, percent int }{{8 << 20, 70}, {Idle, 75}, {8 << 10, 90}, {0, 95}} {
		err := fill(b, Messages, c.held)
		if got := int(b.Used()+1000) >> 20; got != c.percent {
			t.Errorf("holders of %d bytes filled %d%%, want %d%%", c.held, got, c.percent)
		}
		if !errors.Is(err, ErrExceeded) || !strings.Contains(err.Error(), "limits.memory is 100 MiB") {
			t.Errorf("refusal: %v", err)
		}
	}
	for _, kind := range Kinds() {
		_ = fill(b, kind, 0)
	}
	if b.UsedBy(Retained) == 0 || b.Used() > b.Limit() {
		t.Errorf("another kind got %d bytes, and %d of %d are used", b.UsedBy(Retained), b.Used(), b.Limit())
	}
}

func TestClosedAccountHoldsNothing(t *testing.T) {
	b := New(1 << 20)
	a := b.Account(Buffers)
	if a.Reserve(1000) != nil || a.Reserve(1<<20) == nil || b.Used() != 1000 {
		t.Fatalf("used %d, want 1000", b.Used())
	}
	a.Close()
	a.Release(1000)
	if err := a.Reserve(10); err != nil || b.Used() != 0 {
		t.Errorf("used %d after Close (%v)", b.Used(), err)
	}
}

func TestDefaultFollowsTheTightestLimit(t *testing.T) {
	root := fstest.MapFS{}
	for _, step := range []struct {
		file, text string
		want       int64
	}{
		{"proc/self/cgroup", "0::/a/b\n", 1 << 30},
		{"proc/meminfo", "MemTotal:    1000 kB\n", 400 << 10},
		{"sys/fs/cgroup/a/b/memory.max", "max\n", 400 << 10},
		{"sys/fs/cgroup/a/memory.max", "5000\n", 2000},
	} {
		root[step.file] = &fstest.MapFile{Data: []byte(step.text)}
		if got := defaultFor(root); got != step.want {
			t.Errorf("with %s: %d, want %d", step.file, got, step.want)
		}
	}
}

func TestEachKindOfCgroupLimitCounts(t *testing.T) {
	const limit, unlimitedV1 = "268435456\n", "9223372036854771712\n"
	for name, c := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"a service under v1": {map[string]string{
			"proc/meminfo":     "MemTotal: 1000000 kB\n",
			"proc/self/cgroup": "3:cpu:/other\n9:blkio,memory:/system.slice/h.service\n0::/\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes":                        unlimitedV1,
			"sys/fs/cgroup/memory/other/memory.limit_in_bytes":                  "1000\n",
			"sys/fs/cgroup/memory/system.slice/h.service/memory.limit_in_bytes": limit,
		}, 256 << 20},
		"memory.high": {map[string]string{
			"proc/meminfo": "MemTotal: 1000000 kB\n", "proc/self/cgroup": "0::/h\n",
			"sys/fs/cgroup/h/memory.max": "max\n", "sys/fs/cgroup/h/memory.high": limit,
		}, 256 << 20},
		"hidden meminfo": {map[string]string{
			"proc/self/cgroup": "0::/h\n", "sys/fs/cgroup/h/memory.max": limit,
		}, 256 << 20},
		"hidden meminfo and no limit": {map[string]string{"sys/fs/cgroup/memory/memory.limit_in_bytes": unlimitedV1}, 0},
	} {
		root := fstest.MapFS{}
		for file, text := range c.files {
			root[file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := availableIn(root); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

// However idle state and caches fill the budget, even the largest holder of messages has room.
func TestIdleStateLeavesRoomForTraffic(t *testing.T) {
	for seed := range tier.EachSeed(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		b := New(1<<20 + random.Int64N(16<<20))
		for range 20 {
			switch kind := Kinds()[random.IntN(len(Kinds()))]; {
			case kind.isIdleState():
				_ = fill(b, kind, random.IntN(1<<random.IntN(22)))
			case kind.isCache():
				b.Charge(kind, int(b.Limit()))
			}
		}
		if b.Used() > b.Limit()/100*90 || b.Above(70) {
			t.Fatalf("seed %d: idle state has %d of %d bytes", seed, b.Used(), b.Limit())
		}
		_ = fill(b, Messages, 8<<20)
		if got := b.UsedBy(Messages); got < b.Limit()/13 {
			t.Fatalf("seed %d: messages got %d of %d bytes", seed, got, b.Limit())
		}
		b.Release(DepartedClients, b.Excess(DepartedClients))
		b.Release(OfflineNames, b.Excess(OfflineNames))
		b.Release(AbsentSubscribers, b.Excess(AbsentSubscribers))
		if b.Cached() > 3*b.Limit()/64 {
			t.Fatalf("seed %d: the caches of a full node keep %d of %d bytes", seed, b.Cached(), b.Limit())
		}
	}
}

func TestRestartsDoNotRaiseTheShareOfSubscriptions(t *testing.T) {
	b := New(10 << 20)
	for range 5 {
		_ = fill(b, Subscriptions, 0)
		b.AllowOverdraft()
	}
	if got := 100 * b.Used() / b.Limit(); got != 71 {
		t.Errorf("subscriptions have %d%%", got)
	}
}

func TestConsumersReachABacklogThatFillsTheBudget(t *testing.T) {
	b := New(10 << 20)
	b.Charge(Clients, 1<<20)
	_ = fill(b, Messages, 0)
	if err := b.Reserve(Clients, 2000, 0); err != nil {
		t.Error(err)
	}
}
