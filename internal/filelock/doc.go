// Package filelock provides exclusive file locks that keep two processes from using the same folder or file. Locking
// never waits: it fails with ErrLocked if the file is already locked.
package filelock
