//go:build linux

package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

const (
	backlogQueue = "backlog"
	messageSize  = 256 << 10
	copyRate     = 4 << 20 // bytes a second
)

// ReplaceDisk stops the machine, empties its folder, and starts it behind a slow link. It returns when /readyz
// succeeds, with the bytes of the streams in the folder at that time.
func (m *Machine) ReplaceDisk(ctx context.Context) (held int64, err error) {
	if err := errors.Join(m.Stop(), os.RemoveAll(m.data)); err != nil {
		return 0, err
	}
	restoreRate, err := m.LimitRate(copyRate)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, restoreRate()) }()
	if err := m.Start(ctx); err != nil {
		return 0, err
	}
	ready := func() bool { return m.get(httpPort+"/readyz", time.Second) != "" }
	if err := await(ctx, m.Name+"/readyz", ready); err != nil {
		return 0, err
	}
	err = filepath.Walk(filepath.Join(m.data, "jetstream", "$G"), func(_ string, file fs.FileInfo, err error) error {
		if err == nil { // NATS may have just removed the file
			held += file.Size()
		}
		return nil
	})
	return held, err
}

// A Backlog is a queue of large messages without a consumer.
type Backlog struct{ Messages int }

// Bytes returns the size of the bodies.
func (b Backlog) Bytes() int64 { return int64(b.Messages) * messageSize }

// body cannot be compressed on the way to a replica.
func body(n int) []byte {
	b := make([]byte, messageSize)
	rand.NewChaCha8([32]byte{byte(n), byte(n >> 8)}).Read(b)
	return b
}

func (all Machines) withQueue(ctx context.Context, use func(context.Context, host.Queue) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeouts.Long)
	defer cancel()
	r, err := host.Connect(ctx, all.list("ws://%s"+httpPort+"/ws"), host.Options{Domain: domain, NoDirect: true})
	if err != nil {
		return err
	}
	defer r.Close()
	return use(ctx, r.Queue(backlogQueue))
}

// Send returns when all messages are confirmed.
func (b Backlog) Send(ctx context.Context, all Machines) error {
	return all.withQueue(ctx, func(ctx context.Context, q host.Queue) (err error) {
		for n := 0; n < b.Messages && err == nil; n++ {
			err = q.Send(ctx, body(n))
		}
		return err
	})
}

// Check returns an error unless the queue holds all messages, unchanged and in order.
func (b Backlog) Check(ctx context.Context, all Machines) error {
	if _, err := all.Owner(ctx); err != nil {
		return err
	}
	return all.withQueue(ctx, func(ctx context.Context, q host.Queue) error {
		n := 0
		for m, err := range q.Browse(ctx) {
			if err != nil {
				return fmt.Errorf("after %d of %d messages: %w", n, b.Messages, err)
			}
			if m.Text() != string(body(n)) {
				return fmt.Errorf("message %d of the backlog differs", n)
			}
			n++
		}
		if n != b.Messages {
			return fmt.Errorf("%d of %d confirmed messages are left", n, b.Messages)
		}
		return nil
	})
}
