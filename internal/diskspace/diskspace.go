// Package diskspace measures file systems.
package diskspace

// Of returns the bytes that an ordinary user can still write to the file system of dir, and its size. ok is false if
// the system cannot tell.
func Of(dir string) (free, total int64, ok bool) { return measure(dir) }
