//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/e2e/internal/cluster"
	"github.com/hyroute/hyroute/internal/sleep"
)

const (
	maxRecovery = 15 * time.Second
	// maxTakeover is longer, because a takeover needs NATS's metadata leader, which a broken link deposes repeatedly.
	maxTakeover = time.Minute
	// cutTime leaves room for two elections in NATS.
	cutTime    = 20 * time.Second
	natsServer = "bin/nats-server"
)

// A linkCut is one run of the links case.
type linkCut struct {
	config cluster.Config
	// drops are pairs of sender and receiver. The queue owner is machine 0, unless some run the latest release.
	drops [][2]int
	old   []int // the machines that run that release
	flaps int   // times that the link returns and fails again
	// takeover freezes the queue owner while the links are cut, so that another node must open the journal.
	takeover bool
}

// maxPause returns how long a flow may stand still.
func (c linkCut) maxPause() time.Duration {
	if c.takeover {
		return maxTakeover
	}
	return maxRecovery
}

func bothWays(a, b int) [][2]int { return [][2]int{{a, b}, {b, a}} }

func init() {
	standaloneCases = append(standaloneCases,
		standaloneCase{"links", "embedded-0-1", busy, linkCut{drops: bothWays(0, 1)}.run})
	add := func(name string, c linkCut) { sweeps = append(sweeps, standaloneCase{"links", name, busy, c.run}) }
	external, pinned := cluster.Config{NATSServer: natsServer}, cluster.Config{NATSServer: natsServer, Pinned: true}
	for i, config := range []cluster.Config{{}, external} {
		kind := []string{"embedded", "external"}[i]
		for _, link := range [][2]int{{0, 1}, {0, 2}, {1, 2}} {
			a, b := link[0], link[1]
			if name := fmt.Sprintf("%s-%d-%d", kind, a, b); name != "embedded-0-1" {
				add(name, linkCut{config: config, drops: bothWays(a, b)})
			}
			add(fmt.Sprintf("%s-%d-to-%d", kind, a, b), linkCut{config: config, drops: [][2]int{{a, b}}})
			add(fmt.Sprintf("%s-%d-to-%d", kind, b, a), linkCut{config: config, drops: [][2]int{{b, a}}})
		}
		add(kind+"-flapping", linkCut{config: config, drops: bothWays(0, 1), flaps: 4})
	}
	add("pinned-0-1", linkCut{config: pinned, drops: bothWays(0, 1)})
	add("pinned-1-2", linkCut{config: pinned, drops: bothWays(1, 2)})
	external.Size, pinned.Size = 5, 5
	twoLinks := slices.Concat(bothWays(0, 1), bothWays(2, 3))
	add("five-external", linkCut{config: external, drops: twoLinks})
	add("five-takeover", linkCut{config: external, drops: twoLinks, takeover: true})
	add("five-pinned", linkCut{config: pinned, drops: twoLinks})
	add("mixed-old-end", linkCut{old: []int{1}, drops: bothWays(0, 1)})
	add("mixed-old-middle", linkCut{old: []int{2}, drops: bothWays(0, 1)})
}

// current returns the machines that this build's clients can use.
func (c linkCut) current(all cluster.Machines) (current cluster.Machines) {
	for i, m := range all {
		if !slices.Contains(c.old, i) {
			current = append(current, m)
		}
	}
	return current
}

// run cuts links in a new cluster, under traffic of every kind.
func (c linkCut) run(ctx context.Context, t *trial) error {
	dir, err := os.MkdirTemp("", "links")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	c.config.Hyroute, c.config.Dir, c.config.Log = t.settings.hyroute, dir, &t.nodeLog
	for _, i := range c.old {
		c.config.Releases[i], err = releasedCommand(ctx)
		if err != nil {
			return err
		}
	}
	machines, err := cluster.NewMachines(t.network, c.config)
	if err != nil {
		return err
	}
	defer mend(machines)
	for _, m := range machines {
		defer m.Kill()
	}
	if err := startMachines(ctx, machines); err != nil {
		return err
	}
	owner, err := machines.Owner(ctx)
	if err != nil {
		return err
	}
	if len(c.old) == 0 {
		i := slices.Index(machines, owner)
		machines[0], machines[i] = owner, machines[0]
	}
	clients := &cluster.Clients{Log: cluster.NewLog(t.begun)}
	defer clients.Close()
	if err := clients.Start(ctx, c.current(machines), 21); err != nil { // so that each node has a queue's producer
		return err
	}
	rooms, err := clients.StartRooms(ctx, len(machines))
	if err != nil {
		return err
	}
	if err := clients.AwaitTraffic(ctx); err != nil {
		return err
	}
	clients.Log.TakeGaps()
	t.note("%s owns the queues; cutting %v at %s", owner.Name, c.drops, time.Now().Format(time.StampMilli))
	if err := c.survive(ctx, t, machines, clients); err != nil {
		return errors.Join(err, rooms.Faults())
	}
	if !t.settings.short {
		err = errors.Join(judgeRecovery(t, clients.Log, c.maxPause()), rejoin(ctx, t, machines, clients))
	}
	appended, lost := rooms.Finish(ctx)
	t.seen["appended"] = appended
	return errors.Join(err, lost, clients.Finish(ctx), judgeCluster(t, clients.Log))
}

// releasedCommand returns the path of the latest release's binary. The sandbox has no network with which to build it.
func releasedCommand(ctx context.Context) (string, error) {
	folder, err := exec.CommandContext(ctx, "compat/release").Output()
	if err != nil {
		return "", fmt.Errorf("run `compat/release` first: %w", err)
	}
	return strings.TrimSpace(string(folder)) + "/bin/hyroute", nil
}

// startMachines returns when all pass /readyz.
func startMachines(ctx context.Context, all cluster.Machines) error {
	for _, m := range all {
		if err := m.Start(ctx); err != nil {
			return err
		}
	}
	return awaitAll(ctx, all)
}

func awaitAll(ctx context.Context, all cluster.Machines) error {
	_, err := all.AwaitService(ctx, "all to be ready", func(in cluster.Machines) bool { return len(in) == len(all) })
	return err
}

func (c linkCut) cut(all cluster.Machines) (err error) {
	for _, drop := range c.drops {
		err = errors.Join(err, all[drop[1]].DropFrom(all[drop[0]].End))
	}
	return err
}

func mend(all cluster.Machines) (err error) {
	for _, m := range all {
		err = errors.Join(err, m.PassTCP())
	}
	return err
}

// survive cuts the links, and requires that the nodes in service reach each other and carry all traffic.
func (c linkCut) survive(ctx context.Context, t *trial, all cluster.Machines, clients *cluster.Clients) error {
	if err := c.cut(all); err != nil {
		return err
	}
	if !t.settings.short {
		if err := c.observe(ctx, all); err != nil {
			return err
		}
		if c.takeover {
			if err := all.ForceTakeover(ctx); err != nil {
				return err
			}
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.maxPause()) // by now it is too late anyway
		defer cancel()
	}
	in, err := all.AwaitService(ctx, "a majority in service that reach each other", func(in cluster.Machines) bool {
		return 2*len(in) > len(all) && c.connected(all, in)
	})
	t.seen["inService"] = len(in)
	if err != nil {
		return errors.Join(err, clients.Stalled(time.Now().Add(-maxRecovery)))
	}
	for _, m := range in {
		err = errors.Join(err, m.Call(ctx))
	}
	return errors.Join(err, clients.AwaitTraffic(ctx))
}

// connected reports whether the nodes in service reach each other. With a choice of servers, all nodes can.
func (c linkCut) connected(all, in cluster.Machines) bool {
	if c.config.NATSServer != "" && !c.config.Pinned {
		return !slices.ContainsFunc(in, func(m *cluster.Machine) bool { return m.Reaches() < len(all) })
	}
	return !slices.ContainsFunc(c.drops, func(drop [2]int) bool {
		return slices.Contains(in, all[drop[0]]) && slices.Contains(in, all[drop[1]])
	})
}

// observe lets the links flap and then stay cut. No node may leave service twice meanwhile.
func (c linkCut) observe(ctx context.Context, all cluster.Machines) error {
	const flapTime = 5 * time.Second
	before, exits := all, map[string]int{}
	watch := func(duration time.Duration) {
		for end := time.Now().Add(duration); time.Now().Before(end) && sleep.For(ctx, 200*time.Millisecond) == nil; {
			in := all.InService()
			for _, m := range before {
				if !slices.Contains(in, m) {
					exits[m.Name]++
				}
			}
			before = in
		}
	}
	var err error
	for range c.flaps {
		watch(flapTime)
		err = errors.Join(err, mend(all))
		watch(flapTime)
		err = errors.Join(err, c.cut(all))
	}
	watch(cutTime)
	for name, count := range exits {
		if count > 1 {
			err = errors.Join(err, fmt.Errorf("%s left service %d times", name, count))
		}
	}
	return err
}

func judgeRecovery(t *trial, log *cluster.Log, limit time.Duration) (err error) {
	gaps := map[string]int64{}
	for kind, gap := range log.Gaps() {
		gaps[kind] = gap.Milliseconds()
		if gap >= limit {
			err = errors.Join(err, fmt.Errorf("%s paused for %v; the limit is %v", kind, gap, limit))
		}
	}
	t.seen["recoveryMs"] = gaps
	return err
}

// rejoin mends the links, and waits until all nodes serve again.
func rejoin(ctx context.Context, t *trial, all cluster.Machines, clients *cluster.Clients) error {
	began := time.Now()
	if err := mend(all); err != nil {
		return err
	}
	if err := awaitAll(ctx, all); err != nil {
		return err
	}
	t.seen["rejoinMs"] = time.Since(began).Milliseconds()
	return clients.AwaitTraffic(ctx)
}
