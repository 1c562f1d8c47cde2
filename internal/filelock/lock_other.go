//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly || windows)

package filelock

import (
	"errors"
	"os"
)

// lock always fails on this platform, because refusing to use a folder is safer than letting two processes share it.
func lock(*os.File) error { return errors.New("file locking is not supported on this platform") }
