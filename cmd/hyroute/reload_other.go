//go:build !unix

package main

import "os"

// askedToReload returns a nil channel, because this platform has no SIGHUP.
func askedToReload() (<-chan os.Signal, func()) { return nil, func() {} }
