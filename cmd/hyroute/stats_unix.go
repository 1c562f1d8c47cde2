//go:build unix

package main

import (
	"os"
	"os/signal"
	"syscall"
)

// statsSignals returns a channel that receives SIGUSR1, the request to print statistics. stop ends the notifications.
func statsSignals() (asked <-chan os.Signal, stop func()) {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGUSR1)
	return c, func() { signal.Stop(c) }
}
