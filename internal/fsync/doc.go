// Package fsync makes changes to a folder survive a power failure.
package fsync
