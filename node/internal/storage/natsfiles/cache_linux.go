package natsfiles

import (
	"os"

	"golang.org/x/sys/unix"
)

// dropFromCache makes the next read of a file come from the disk, where the damage is.
func dropFromCache(path string) {
	file, err := os.Open(path)
	if err != nil {
		return
	}
	defer file.Close()
	_ = unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED) // without it the check still works
}
