// Package steps counts work without a clock. Package overlay makes a copy of the product that calls Take in the
// body of each loop and function literal, so that a search through a growing table shows on any machine.
package steps

import "sync/atomic"

var taken atomic.Int64

// Take counts one step.
func Take() { taken.Add(1) }

// Taken returns the number of steps in this process so far.
func Taken() int64 { return taken.Load() }
