//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/hyroute/hyroute/e2e/internal/cluster"
	"github.com/hyroute/hyroute/internal/testbed/history"
)

func init() {
	standaloneCases = append(standaloneCases, standaloneCase{"cluster", "native", busy, runCluster})
}

const (
	maxRelayGap = 5 * time.Second
	maxQueueGap = 15 * time.Second
)

// A machineFault takes one machine out of the cluster, until the others carry all traffic.
type machineFault struct {
	name       string
	victim     *cluster.Machine // nil: the owner of the queues
	begin, end func(*cluster.Machine) error
}

func machineFaults(ctx context.Context, machines cluster.Machines) []machineFault {
	start := func(m *cluster.Machine) error { return m.Start(ctx) }
	faults := []machineFault{
		{"kill", nil, (*cluster.Machine).Kill, start},
		{
			"pause", nil,
			func(m *cluster.Machine) error { return m.Signal(syscall.SIGSTOP) },
			func(m *cluster.Machine) error { return m.Signal(syscall.SIGCONT) },
		},
		{"partition", nil, (*cluster.Machine).Partition, (*cluster.Machine).PassTCP},
	}
	for _, m := range machines {
		faults = append(faults, machineFault{"restart " + m.Name, m, (*cluster.Machine).Stop, start})
	}
	return faults
}

// runCluster puts three nodes through crashes, pauses, partitions and the loss of their disks. NATS_SERVER names an
// external server's binary.
func runCluster(ctx context.Context, t *trial) error {
	dir, err := os.MkdirTemp("", "cluster")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	config := cluster.Config{Hyroute: t.settings.hyroute, NATSServer: os.Getenv("NATS_SERVER"), Dir: dir, Log: &t.nodeLog}
	machines, err := cluster.NewMachines(t.network, config)
	if err != nil {
		return err
	}
	for _, m := range machines {
		defer m.Kill()
		if err := m.Start(ctx); err != nil {
			return err
		}
	}
	if _, err := machines.Owner(ctx); err != nil {
		return err
	}
	count, faults := 300, machineFaults(ctx, machines)
	if t.settings.short {
		count, faults = 20, faults[:2]
	}
	t.seen["clients"], t.seen["externalNats"] = count, config.NATSServer != ""
	clients := &cluster.Clients{Log: cluster.NewLog(t.begun)}
	defer clients.Close()
	if err := clients.Start(ctx, machines, count); err != nil {
		return err
	}
	var slow error
	for _, fault := range faults {
		if err := fault.inject(ctx, t, machines, clients); err != nil {
			return fmt.Errorf("%s: %w", fault.name, err)
		}
		relay, queue := clients.Log.TakeGaps()
		t.seen[fault.name] = map[string]int64{"relayGapMs": relay.Milliseconds(), "queueGapMs": queue.Milliseconds()}
		if !t.settings.short && (relay >= maxRelayGap || queue >= maxQueueGap) {
			slow = errors.Join(slow, fmt.Errorf("%s: gaps of %v in the relay and %v in queues; the limits are %v and %v",
				fault.name, relay, queue, maxRelayGap, maxQueueGap))
		}
	}
	if !t.settings.short { // so many senders would starve the backlog's; the short form keeps its few
		slow = errors.Join(slow, clients.Finish(ctx))
	}
	if config.NATSServer == "" { // otherwise /readyz says nothing of the disks
		if err := replaceDisks(ctx, t, machines); err != nil {
			return errors.Join(slow, fmt.Errorf("replacing the disks: %w", err))
		}
	}
	return errors.Join(slow, clients.Finish(ctx), judgeCluster(t, clients.Log))
}

// replaceDisks gives each machine an empty folder in turn, and waits only for /readyz in between.
func replaceDisks(ctx context.Context, t *trial, all cluster.Machines) error {
	backlog := cluster.Backlog{Messages: 160}
	if t.settings.short {
		backlog.Messages = 64
	}
	if err := backlog.Send(ctx, all); err != nil {
		return err
	}
	t.note("a backlog of %d KiB is stored", backlog.Bytes()>>10)
	var errs []error
	for _, m := range all {
		began := time.Now()
		held, err := m.ReplaceDisk(ctx)
		if err != nil {
			return errors.Join(append(errs, err)...)
		}
		t.note("%s is ready on a new disk, with %d KiB", m.Name, held>>10)
		t.seen["new disk "+m.Name] = map[string]int64{"readyMs": time.Since(began).Milliseconds(), "heldKiB": held >> 10}
		if held < backlog.Bytes() {
			errs = append(errs, fmt.Errorf("%s was ready with %d of %d KiB", m.Name, held>>10, backlog.Bytes()>>10))
		}
	}
	return errors.Join(append(errs, backlog.Check(ctx, all))...)
}

func (f machineFault) inject(ctx context.Context, t *trial, all cluster.Machines, clients *cluster.Clients) error {
	settle := func(machines cluster.Machines) (*cluster.Machine, error) {
		owner, err := machines.Owner(ctx)
		if err != nil {
			return nil, err
		}
		t.note("%d nodes, and %s owns the queues", len(machines), owner.Name)
		return owner, clients.AwaitTraffic(ctx)
	}
	victim, err := settle(all)
	if err != nil {
		return err
	}
	if f.victim != nil {
		victim = f.victim
	}
	t.note("%s hits %s at %s", f.name, victim.Name, time.Now().Format(time.StampMilli))
	if err := f.begin(victim); err != nil {
		return err
	}
	_, err = settle(slices.DeleteFunc(slices.Clone(all), func(m *cluster.Machine) bool { return m == victim }))
	t.note("%s returns", victim.Name)
	if err = errors.Join(err, f.end(victim)); err == nil {
		_, err = settle(all)
	}
	return err
}

func judgeCluster(t *trial, log *cluster.Log) (err error) {
	t.records = log.Records()
	var want wants
	for _, r := range t.records {
		if r.Kind == history.Posted {
			want.sent++
		}
	}
	queues := log.Queues()
	if t.seen["queues"] = queues; queues.Lost > 0 || queues.UnmarkedRepeats > 0 {
		err = fmt.Errorf("queues: %+v", queues)
	}
	return errors.Join(err, want.judge(t.line, t.records))
}
