//go:build linux

package main

import (
	"context"
	"errors"
	"time"

	"github.com/hyroute/hyroute/e2e/internal/cluster"
	"github.com/hyroute/hyroute/internal/testbed/lan"
)

// storingNodes is what keeps the document in the stored-room case: one node, or a cluster.
type storingNodes interface {
	addresses() (domain string, urls []string)
	// start starts those that are not running, and returns when logs can be used.
	start(context.Context) error
	// killOwner kills the one that serves the logs.
	killOwner(context.Context) error
	killAll() error
}

type newStoringNodes func(t *trial, folder string) (storingNodes, error)

// singleNode is beside the trial's own node, which goes on serving the pages.
type singleNode struct{ *server }

func newSingleNode(t *trial, folder string) (storingNodes, error) {
	s := t.newServer(lan.NodeIP+":8081", "--data", folder)
	s.Timeout = time.Minute
	return singleNode{s}, nil
}

func (n singleNode) addresses() (string, []string) {
	return "localhost", []string{"ws://" + n.address + "/ws"}
}

func (n singleNode) killOwner(context.Context) error { return n.killAll() }

func (n singleNode) killAll() error {
	n.Kill()
	return nil
}

type threeNodes struct {
	cluster.Machines
	running map[*cluster.Machine]bool
}

func newThreeNodes(t *trial, folder string) (storingNodes, error) {
	config := cluster.Config{Hyroute: t.settings.hyroute, Dir: folder, Log: &t.nodeLog}
	machines, err := cluster.NewMachines(t.network, config)
	return threeNodes{machines, map[*cluster.Machine]bool{}}, err
}

func (n threeNodes) addresses() (string, []string) { return n.Addresses() }

func (n threeNodes) start(ctx context.Context) error {
	for _, m := range n.Machines {
		if n.running[m] {
			continue
		}
		if err := m.Start(ctx); err != nil {
			return err
		}
		n.running[m] = true
	}
	_, err := n.Owner(ctx)
	return err
}

func (n threeNodes) killOwner(ctx context.Context) error {
	owner, err := n.Owner(ctx)
	if err != nil {
		return err
	}
	delete(n.running, owner)
	return owner.Kill()
}

func (n threeNodes) killAll() (err error) {
	for m := range n.running {
		err = errors.Join(err, m.Kill())
	}
	clear(n.running)
	return err
}
