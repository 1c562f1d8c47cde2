// Package pool reuses objects, so that the core does not allocate for each message. A Pool lends values for the
// duration of one Step, and a Spare is a free list. Neither is safe for concurrent use.
package pool
