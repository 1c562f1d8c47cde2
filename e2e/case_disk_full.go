//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

func init() {
	standaloneCases = append(standaloneCases, standaloneCase{"disk-full", "native", busy, diskFull})
}

const smallDisk = 48 << 20

// diskFull fills a durable node's disk, first with messages and then with another program's file.
func diskFull(ctx context.Context, t *trial) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	disk, err := os.MkdirTemp("", "disk-")
	if err == nil {
		err = syscall.Mount("tmpfs", disk, "tmpfs", 0, fmt.Sprint("size=", smallDisk))
	}
	if err != nil {
		return err
	}
	defer syscall.Unmount(disk, syscall.MNT_DETACH)
	n, err := startDurableNode(ctx, t, filepath.Join(disk, "data"))
	if err != nil {
		return err
	}
	defer n.client.Close()
	number := 0
	send := func() error {
		number++
		body := fmt.Sprint(number, " ", strings.Repeat("x", 64<<10))
		err := n.Send(ctx, backlogQueue, body)
		if err == nil {
			n.ledger.Confirmed(body, false)
		}
		return err
	}

	if err := sendUntilDiskFull(send); err != nil {
		return err
	}
	if err := errors.Join(n.drain(ctx, backlogQueue), untilSuccess(ctx, send)); err != nil {
		return fmt.Errorf("consuming did not make room: %w", err)
	}

	filler := filepath.Join(disk, "filler")
	if err := os.WriteFile(filler, make([]byte, smallDisk), 0o600); !errors.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("the disk did not fill up: %v", err)
	}
	if err := errors.Join(sendUntilDiskFull(send), os.Remove(filler)); err != nil {
		return err
	}
	if err := untilSuccess(ctx, send); err != nil {
		return fmt.Errorf("the node did not recover: %w", err)
	}
	if _, err := t.node.again(ctx, 0); err != nil {
		return err
	}
	return n.drain(ctx, backlogQueue)
}

func sendUntilDiskFull(send func() error) (err error) {
	for err == nil {
		err = send()
	}
	if !strings.Contains(err.Error(), "disk") {
		return fmt.Errorf("the refusal does not name the disk: %w", err)
	}
	return nil
}
