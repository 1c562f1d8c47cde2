// Package logbuffer writes log lines from another goroutine, so that a stalled reader of the log delays nobody.
package logbuffer
