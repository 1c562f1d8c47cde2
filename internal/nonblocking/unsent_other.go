//go:build !linux && !darwin

package nonblocking

import "syscall"

// LimitUnsent does nothing, because TCP_NOTSENT_LOWAT is used only on Linux and Darwin.
func LimitUnsent(_, _ string, _ syscall.RawConn) error { return nil }
