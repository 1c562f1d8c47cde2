// Package netwrite writes to TCP connections with few system calls, and with timeouts that a slow link can meet.
package netwrite
