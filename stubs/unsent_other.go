//go:build !linux && !darwin

package stubs

import "syscall"

// limitUnsent does nothing, because TCP_NOTSENT_LOWAT is used only on Linux and Darwin.
func limitUnsent(_, _ string, _ syscall.RawConn) error { return nil }
