//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hyroute/hyroute/e2e/internal/queueclient"
	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/lan"
)

const (
	durableSTOMP = lan.NodeIP + ":61613"
	durableMQTT  = lan.NodeIP + ":1883"
	durableAMQP  = lan.NodeIP + ":5672"
)

// A durableNode is a trial's node with a data folder, a native client, and a ledger of its messages.
type durableNode struct {
	*trial
	client *host.Runtime
	ledger queueclient.Ledger
}

func startDurableNode(ctx context.Context, t *trial, folder string) (n *durableNode, err error) {
	t.node.arguments = []string{
		"--data", folder, "--stomp", durableSTOMP, "--mqtt", durableMQTT, "--amqp", durableAMQP, "--verbose",
	}
	if err := t.node.start(ctx); err != nil {
		return nil, err
	}
	n = &durableNode{trial: t}
	n.client, err = host.Connect(ctx, t.url(), host.Options{Domain: "localhost", NoDirect: true})
	return n, err
}

// Send implements queueclient.Sender.
func (n *durableNode) Send(ctx context.Context, queue, body string) error {
	return n.client.Queue(queue).Send(ctx, []byte(body))
}

// drain consumes a queue until the node holds no message at all, and judges the ledger.
func (n *durableNode) drain(ctx context.Context, queue string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go (&queueclient.STOMP{Address: durableSTOMP}).Consume(ctx, queue, n.ledger.Delivered)
	err := untilSuccess(ctx, func() error {
		states, err := n.client.Destinations(ctx, "")
		if slices.ContainsFunc(states, func(s host.DestinationState) bool { return s.Waiting+s.Held > 0 }) {
			return fmt.Errorf("messages are left: %+v", states)
		}
		return err
	})
	b := n.ledger.Balance()
	n.line.Sent, n.line.Received, n.line.Duplicates = b.Confirmed, b.Confirmed-len(b.Lost), len(b.Duplicated)
	n.seen["markedRedeliveries"] = b.Redelivered
	if err == nil && len(b.Lost)+len(b.Duplicated) > 0 {
		return fmt.Errorf("lost: %.300s; duplicated: %.300s", fmt.Sprint(b.Lost), fmt.Sprint(b.Duplicated))
	}
	return err
}

// untilSuccess repeats a call until it succeeds or ctx ends, and returns its last error.
func untilSuccess(ctx context.Context, call func() error) error {
	for {
		if err := call(); err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}
