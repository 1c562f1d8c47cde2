package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hyroute/hyroute/bench/internal/servers"
	"github.com/hyroute/hyroute/host"
)

const memoryBudget = 256 << 20

// memory offers a fresh node far more than its budget by each route, while other clients keep using it.
func memory() (err error) {
	offered := scaled(2 << 30)
	printTable(fmt.Sprintf("hyroute with a budget of %d MiB and %d MiB offered",
		memoryBudget>>20, offered>>20),
		"route", "peak RSS", "of the budget", "refused by limits.memory", "other clients served", "slowest", "took")
	for _, r := range routes {
		if !selected(r.name) {
			continue
		}
		if failed := measureMemory(r, offered); failed != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", r.name, failed))
		}
	}
	return err
}

func measureMemory(r route, offered int) error {
	// Per-address limits are out of the way, so that only the budget protects the node.
	server, err := servers.Hyroute(*binary, fmt.Sprintf("limits: {memory: %d}\n", memoryBudget)+
		"addressSettings: [{match: '#', maxBytes: 4GiB, maxMessages: 100000000}]\n")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	l := &load{ctx: ctx, server: server, bytes: offered}
	defer l.open.close()
	defer cancel()
	defer server.Close()
	start, done := time.Now(), make(chan error, 1)
	go func() { done <- r.offer(l) }()
	var others visits
	for running := true; running; {
		select {
		case err = <-done:
			running = false
		case <-time.After(500 * time.Millisecond):
		}
		others.visit(server, visitMQTT)
		others.visit(server, visitNative)
	}
	if err != nil {
		return err
	}
	peak, err := server.PeakRSS()
	if err != nil {
		return err
	}
	fmt.Printf("| %s | %d MiB | %.2f | %t | %d of %d | %d ms | %.0f s |\n", r.name, peak>>20, float64(peak)/memoryBudget,
		l.refused.Load(), others.served, others.tried, others.slowest.Milliseconds(), time.Since(start).Seconds())
	if peak >= 2*memoryBudget {
		return errors.New("RSS reached twice the budget")
	}
	return others.failure
}

// visits records how ordinary clients fare. Each connects, subscribes, and sends itself 1 KiB.
type visits struct {
	tried, served int
	slowest       time.Duration
	failure       error
}

func (v *visits) visit(server *servers.Server, exchange func(*servers.Server, string) error) {
	v.tried++
	start := time.Now()
	if err := exchange(server, fmt.Sprint("visitor", v.tried)); err != nil {
		v.failure = fmt.Errorf("another client was not served: %w", err)
		return
	}
	v.served++
	v.slowest = max(v.slowest, time.Since(start))
}

func visitMQTT(server *servers.Server, id string) error {
	c, err := hyrouteMQTT.subscriber(server, id)
	if err != nil {
		return err
	}
	defer c.Close()
	c.publish(id, make([]byte, 1<<10))
	return receive(c, 1)
}

func visitNative(server *servers.Server, id string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	r, err := connectRuntime(server, id)
	if err != nil {
		return err
	}
	defer r.Close()
	if err := r.Ready(ctx); err != nil {
		return err
	}
	arrived := make(chan struct{}, 1)
	_, err = r.Queue(id).Consume(ctx, func(*host.Delivered) error {
		arrived <- struct{}{}
		return nil
	})
	if err == nil {
		err = r.Queue(id).Send(ctx, make([]byte, 1<<10))
	}
	if err != nil {
		return err
	}
	select {
	case <-arrived:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("waiting for a native delivery: %w", ctx.Err())
	}
}
