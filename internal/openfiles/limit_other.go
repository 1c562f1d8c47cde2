//go:build !unix

package openfiles

// Current returns 0, since this system has no such limit.
func Current() Limit { return 0 }
