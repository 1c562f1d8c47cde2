//go:build unix

package openfiles

import (
	"math"
	"syscall"
)

// Current returns the limit of this process, which an operator can change while it runs.
func Current() Limit {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 0
	}
	return Limit(min(limit.Cur, math.MaxInt32))
}
