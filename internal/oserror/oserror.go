// Package oserror recognises errors of the operating system. Windows never returns those of package syscall that have
// Unix names.
package oserror

import (
	"errors"
	"runtime"
	"syscall"
)

// These numbers mean other errors on Unix.
const (
	windowsHandleDiskFull    = syscall.Errno(39)
	windowsDiskFull          = syscall.Errno(112)
	windowsDiskQuotaExceeded = syscall.Errno(1295)
	windowsAddressInUse      = syscall.Errno(10048)
)

// IsAddressInUse reports whether a listener failed because another one has its port.
func IsAddressInUse(err error) bool { return portable(err, runtime.GOOS) == syscall.EADDRINUSE }

// IsDiskFull reports whether a write failed because the disk or the user's quota is full.
func IsDiskFull(err error) bool {
	number := portable(err, runtime.GOOS)
	return number == syscall.ENOSPC || number == syscall.EDQUOT
}

// portable returns the system's error in err, or 0. It gives those above their Unix names.
func portable(err error, system string) syscall.Errno {
	number, _ := errors.AsType[syscall.Errno](err)
	if system != "windows" {
		return number
	}
	switch number {
	case windowsHandleDiskFull, windowsDiskFull:
		return syscall.ENOSPC
	case windowsDiskQuotaExceeded:
		return syscall.EDQUOT
	case windowsAddressInUse:
		return syscall.EADDRINUSE
	}
	return number
}
