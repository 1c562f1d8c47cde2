//go:build !unix

package main

import "os"

// askedForStats returns a nil channel, because this platform has no SIGUSR1.
func askedForStats() (asked <-chan os.Signal, stop func()) { return nil, func() {} }
