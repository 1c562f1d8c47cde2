//go:build linux

package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"syscall"
)

// ForceTakeover freezes the node that owns the queues until another one does. An external NATS server runs on.
func (all Machines) ForceTakeover(ctx context.Context) error {
	owner, err := all.awaitOwner(ctx)
	if err != nil {
		return err
	}
	node := owner.programs[len(owner.programs)-1]
	if err := node.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	others := slices.DeleteFunc(slices.Clone(all), func(m *Machine) bool { return m == owner })
	_, err = others.awaitOwner(ctx)
	return errors.Join(err, node.Signal(syscall.SIGCONT))
}

// awaitOwner waits until one of these machines owns the queues. Unlike Owner, it needs no healthy cluster.
func (all Machines) awaitOwner(ctx context.Context) (*Machine, error) {
	var index int
	err := await(ctx, "a node to own the queues", func() bool {
		index = slices.IndexFunc(all, (*Machine).ownsQueues)
		return index >= 0
	})
	if err != nil {
		return nil, err
	}
	return all[index], nil
}

func (m *Machine) ownsQueues() bool {
	metrics := m.get(metricsPort+"/metrics", probeTimeout)
	return strings.Contains(metrics, "\nhyroute_queue_owner 1\n")
}
