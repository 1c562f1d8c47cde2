package main

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"syscall"
	"time"
)

const (
	settleTime    = 12 * time.Second       // until a client that has just arrived gets heartbeats
	roundPause    = 400 * time.Millisecond // includes the delayed acknowledgements in a round's cost
	outage        = 10 * time.Second
	recoveryLimit = 30 * time.Second
	clientsMemory = 12 << 30
)

func measure(ctx context.Context, c *crowd) error {
	// Real clients share no garbage collector. This one would stall all of them, so it runs between the measurements.
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(clientsMemory)
	tab := new(page)
	defer tab.close()
	if c.has("page") {
		if err := tab.open(ctx, c); err != nil {
			return err
		}
	}
	empty := c.site.memory()
	if err := measureArrivals(ctx, c); err != nil {
		return err
	}
	if c.has("console") {
		return measureConsole(ctx, c)
	}
	if c.rate > 0 {
		return measureBusy(c)
	}
	idleLoad := measureIdling(c, tab)
	if err := measureDeliveries(c, idleLoad); err != nil {
		return err
	}
	fmt.Printf("  memory: %d kB a client\n", (c.site.memory()-empty)/1000/int64(c.clients))
	missed := c.count(func(r *receiver) bool { return r.missed.Load() || r.told.Load() })
	further := c.sockets.count() - c.clients
	fmt.Printf("  %d of %d receivers had a gap; %d further sockets\n", missed, len(c.receivers), further)
	if missed > 0 {
		return fmt.Errorf("%d receivers had a gap", missed)
	}
	if c.has("pause") || c.has("kill") {
		return measureRecovery(c)
	}
	return nil
}

func measureArrivals(ctx context.Context, c *crowd) error {
	connect := connectToHyroute
	if c.has("centrifugo") {
		connect = connectToCentrifugo
	}
	before := c.site.cpu()
	began := time.Now()
	if err := connect(ctx, c); err != nil {
		return err
	}
	each := (c.site.cpu() - before).Microseconds() / int64(c.clients)
	fmt.Printf("  arrival: %d us; all after %.1f s\n", each, time.Since(began).Seconds())
	return nil
}

func measureIdling(c *crowd, tab *page) (load float64) {
	time.Sleep(settleTime / 2)
	runtime.GC()
	time.Sleep(settleTime / 2)
	before := c.sockets.packets()
	pageBefore := tab.sockets.packets()
	load = c.site.load(*idleTime)
	packets := float64(c.sockets.packets()-before) / idleTime.Minutes() / float64(c.clients)
	fmt.Printf("  idle: %.1f%% of a core; %.0f packets a minute a client\n", 100*load, packets)
	if c.has("page") {
		fmt.Printf("  page: %.0f packets a minute\n", float64(tab.sockets.packets()-pageBefore)/idleTime.Minutes())
	}
	return load
}

// measureDeliveries reports the first round apart, because it opens sessions.
func measureDeliveries(c *crowd, idleLoad float64) error {
	if len(c.receivers) == 0 {
		return nil
	}
	if err := measureRounds(c, "first delivery", 1, idleLoad); err != nil {
		return err
	}
	return measureRounds(c, "delivery", *rounds, idleLoad)
}

// measureRounds prints the CPU with and without the idle load. The truth is between, since traffic spares heartbeats.
func measureRounds(c *crowd, label string, count int, idleLoad float64) error {
	before := c.site.cpu()
	began := time.Now()
	for range count {
		if err := c.send(); err != nil {
			return err
		}
		if err := c.await(roundLimit); err != nil {
			return err
		}
		time.Sleep(roundPause)
	}
	took := time.Since(began)
	used := float64((c.site.cpu() - before).Microseconds())
	idling := idleLoad * float64(took.Microseconds())
	deliveries := float64(count * len(c.receivers))
	fmt.Printf("  %s: %.0f us, or %.0f beyond the idle load; all after %.2f s\n", label, used/deliveries,
		(used-idling)/deliveries, (took/time.Duration(count) - roundPause).Seconds())
	return nil
}

// measureRecovery interrupts the node, and then publishes every few seconds until a message reaches everyone.
func measureRecovery(c *crowd) error {
	sockets := c.sockets.count()
	if err := interrupt(c); err != nil {
		return err
	}
	began := time.Now()
	for {
		if err := c.send(); err != nil {
			return err
		}
		err := c.await(5 * time.Second)
		if err == nil {
			break
		}
		if time.Since(began) > roundLimit {
			return err
		}
	}
	fmt.Printf("  recovery: all get messages after %.1f s\n", time.Since(began).Seconds())
	time.Sleep(recoveryLimit - time.Since(began))
	fmt.Printf("  from %.0f s on: ", time.Since(began).Seconds())
	fmt.Printf("%.1f%% of a core\n", 100*c.site.load(outage))
	missed := c.count(func(r *receiver) bool { return r.missed.Load() })
	told := c.count(func(r *receiver) bool { return r.told.Load() })
	fmt.Printf("  %d missed messages, %d were told; %d further sockets\n", missed, told, c.sockets.count()-sockets)
	if untold := c.count(func(r *receiver) bool { return r.missed.Load() && !r.told.Load() }); untold > 0 {
		return fmt.Errorf("%d subscribers missed messages and were not told", untold)
	}
	return nil
}

func interrupt(c *crowd) error {
	node := c.site.processes[0]
	if c.has("kill") {
		node.Kill()
		return node.Start()
	}
	if err := node.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	time.Sleep(outage)
	return node.Signal(syscall.SIGCONT)
}
