//go:build !linux && !darwin && !freebsd && !windows

package diskspace

// measure is not supported on this system, so a full disk shows only as failed writes.
func measure(string) (free, total int64, ok bool) { return 0, 0, false }
