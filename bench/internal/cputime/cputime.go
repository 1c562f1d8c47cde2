//go:build linux

// Package cputime reads how much processor time another process has used.
package cputime

import (
	"time"

	"golang.org/x/sys/unix"
)

// Of returns the user and system time of all threads of a process. It reads the clock of clock_getcpuclockid(3), which
// counts nanoseconds, where /proc has steps of 10 ms.
func Of(pid int) (time.Duration, error) {
	var used unix.Timespec
	err := unix.ClockGettime(int32(^pid<<3|2), &used)
	return time.Duration(used.Nano()), err
}
