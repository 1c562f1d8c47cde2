package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/hyroute/hyroute/host"
)

const unrelatedRate = 10

// startUnrelated measures a topic that has nothing to do with the load. Its client has a process of its own, where it
// does not queue behind the crowd's goroutines.
func startUnrelated(address string, start time.Time) (*exec.Cmd, error) {
	child := exec.Command(os.Args[0], "-busy", busyTime.String())
	child.Env = append(os.Environ(), "UNRELATED_AT="+address, "UNRELATED_START="+start.Format(time.RFC3339Nano))
	child.Stdout = os.Stdout
	child.Stderr = os.Stderr
	return child, child.Start()
}

func isUnrelated() bool { return os.Getenv("UNRELATED_AT") != "" }

// runUnrelated is the process of startUnrelated.
func runUnrelated(ctx context.Context) error {
	start, err := time.Parse(time.RFC3339Nano, os.Getenv("UNRELATED_START"))
	if err != nil {
		return err
	}
	me, err := host.Connect(ctx, "ws://"+os.Getenv("UNRELATED_AT")+"/ws", host.Options{NoDirect: true})
	if err != nil {
		return err
	}
	c := &crowd{delays: new(delays)}
	topic := me.Topic("unrelated")
	_, err = topic.Subscribe(ctx, func(m *host.Delivered) error {
		c.delays.record(m.Text())
		return nil
	})
	if err != nil {
		return err
	}
	c.sendSteadily(func(text string) error { return topic.Publish(ctx, text) }, unrelatedRate, start)
	c.awaitDeliveries(messagesAt(unrelatedRate), start)
	fmt.Printf("  unrelated topic: %v\n", c.delays)
	return c.err()
}
