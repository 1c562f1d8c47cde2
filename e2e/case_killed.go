//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hyroute/hyroute/e2e/internal/queueclient"
	"github.com/hyroute/hyroute/host"
)

func init() {
	standaloneCases = append(standaloneCases, standaloneCase{"node-killed", "all-protocols", busy, nodeKilled})
}

const (
	sendersPerProtocol = 10
	// liveQueue is consumed between the kills, which leaves dead records in the journal. backlogQueue is consumed only
	// after the last: its messages must outlive compaction, and a second copy cannot pass for a redelivery.
	liveQueue, backlogQueue = "live", "backlog"
)

// nodeKilled kills a durable node at random points, and as it compacts, while four protocols send.
func nodeKilled(ctx context.Context, t *trial) error {
	messages, kills, padding := 100_000, 20, 2<<10
	if t.settings.short {
		messages, kills, padding = 2_000, 3, 32<<10
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	folder, err := os.MkdirTemp("/var/tmp", "hyroute-e2e-") // on a disk, so that a sync takes time
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	n, err := startDurableNode(ctx, t, folder)
	if err != nil {
		return err
	}
	defer n.client.Close()
	if err := consumeLive(ctx, n); err != nil {
		return err
	}
	load := &queueLoad{node: n, each: messages / 4 / sendersPerProtocol, padding: strings.Repeat("x", padding)}
	load.start(ctx, fail)
	if err := killRepeatedly(ctx, t, load, messages, kills); err != nil {
		return err
	}
	if load.senders.Wait(); ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return errors.Join(n.drain(ctx, backlogQueue), t.node.stop())
}

func consumeLive(ctx context.Context, n *durableNode) error {
	stomp, amqp := &queueclient.STOMP{Address: durableSTOMP}, &queueclient.AMQP{Address: durableAMQP}
	go untilSuccess(ctx, func() error { return stomp.Consume(ctx, liveQueue, n.ledger.Delivered) })
	go untilSuccess(ctx, func() error { return amqp.Consume(ctx, liveQueue, n.ledger.Delivered) })
	_, err := n.client.Queue(liveQueue).Consume(ctx, func(d *host.Delivered) error {
		n.ledger.Delivered(string(d.Body), d.Redelivered)
		return nil
	})
	return err
}

// killRepeatedly kills at random counts of confirmed messages. Every third kill instead waits for the start of a
// compaction, within its share of the messages, or beyond that if none has been hit yet.
func killRepeatedly(ctx context.Context, t *trial, load *queueLoad, messages, kills int) error {
	compactions, inCompaction, share := logCounter{log: &t.nodeLog, text: "compacting the journal"}, 0, messages/kills
	for kill := range kills {
		mark, next := kill*share+rand.IntN(share), math.MaxInt
		if kill%3 == 0 {
			mark, next = (kill+1)*share, compactions.count()+1
		}
		for (load.confirmed() < mark || inCompaction == 0) && compactions.count() < next {
			if ctx.Err() != nil {
				return fmt.Errorf("after %d kills and %d messages: %w", kill, load.confirmed(), context.Cause(ctx))
			}
			time.Sleep(time.Millisecond)
		}
		if compactions.count() >= next {
			inCompaction++
		}
		if _, err := t.node.again(ctx, 0); err != nil {
			return err
		}
	}
	t.seen["kills"], t.seen["killsAtCompaction"] = kills, inCompaction
	return nil
}

// A logCounter counts a text in a growing log.
type logCounter struct {
	log           *tail
	text          string
	offset, found int
}

func (c *logCounter) count() int {
	c.log.lock.Lock()
	defer c.log.lock.Unlock()
	end := bytes.LastIndexByte(c.log.text, '\n') + 1
	c.found, c.offset = c.found+bytes.Count(c.log.text[min(c.offset, end):end], []byte(c.text)), end
	return c.found
}

// A queueLoad sends in four protocols and keeps them abreast, so that every kill meets all four.
type queueLoad struct {
	node    *durableNode
	each    int // messages per sender
	padding string
	senders sync.WaitGroup

	mu   sync.Mutex
	done [4]int // by protocol
}

func (l *queueLoad) start(ctx context.Context, fail func(error)) {
	for i := range sendersPerProtocol {
		for protocol, sender := range []queueclient.Sender{
			l.node, &queueclient.MQTT{Address: durableMQTT, ClientID: fmt.Sprint(i)},
			&queueclient.STOMP{Address: durableSTOMP}, &queueclient.AMQP{Address: durableAMQP},
		} {
			l.senders.Go(func() {
				for number := 0; number < l.each && ctx.Err() == nil; number++ {
					id := fmt.Sprintf("%T/%d/%d", sender, i, number)
					if err := l.send(ctx, sender, id); err != nil {
						fail(fmt.Errorf("send %s: %w", id, err))
					}
					for lead := l.advance(protocol, 1); lead > 100 && ctx.Err() == nil; lead = l.advance(protocol, 0) {
						time.Sleep(5 * time.Millisecond)
					}
				}
			})
		}
	}
}

func (l *queueLoad) send(ctx context.Context, sender queueclient.Sender, id string) error {
	attempt := func(queue, body string) error {
		err := sender.Send(ctx, queue, body)
		if err == nil {
			l.node.ledger.Confirmed(body, queue == backlogQueue)
		}
		return err
	}
	switch sender.(type) {
	case *durableNode: // the client repeats by itself
		return attempt(backlogQueue, id)
	case *queueclient.MQTT:
		return untilSuccess(ctx, func() error { return attempt(backlogQueue, id) })
	}
	tries := 0 // an unconfirmed try may have been stored, so each is a message of its own
	return untilSuccess(ctx, func() error {
		tries++
		return attempt(liveQueue, fmt.Sprintf("%s/%d %s", id, tries, l.padding))
	})
}

// advance counts messages of a protocol, and returns its lead over the slowest.
func (l *queueLoad) advance(protocol, count int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.done[protocol] += count
	return l.done[protocol] - slices.Min(l.done[:])
}

func (l *queueLoad) confirmed() (total int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, count := range l.done {
		total += count
	}
	return total
}
