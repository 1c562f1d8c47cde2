// Package sleep provides a sleep that a context can cancel.
package sleep
