//go:build !unix

package main

import "os"

// statsSignals returns a nil channel, because this platform has no SIGUSR1.
func statsSignals() (asked <-chan os.Signal, stop func()) { return nil, func() {} }
