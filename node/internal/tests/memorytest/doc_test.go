// Package memorytest offers a real node more clients than its container can hold.
package memorytest
