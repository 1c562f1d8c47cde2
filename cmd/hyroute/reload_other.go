//go:build !unix

package main

import "os"

// reloadSignals returns a nil channel, because this platform has no SIGHUP.
func reloadSignals() (<-chan os.Signal, func()) { return nil, func() {} }
