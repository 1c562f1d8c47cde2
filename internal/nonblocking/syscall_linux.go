//go:build !race && !msan && !asan

package nonblocking

import (
	"syscall"
	"unsafe"
)

const supported = true

// maxRaw keeps a raw system call short: the scheduler cannot use its processor meanwhile.
const maxRaw = 8 << 10

var rawCalls = newRawWindow()

func read(fd uintptr, data []byte) (int, error) {
	if len(data) <= maxRaw {
		allowed := rawCalls.allow()
		if allowed {
			return rawCall(syscall.SYS_READ, fd, data)
		}
	}
	return syscall.Read(int(fd), data)
}

func write(fd uintptr, data []byte) (int, error) {
	if len(data) <= maxRaw {
		allowed := rawCalls.allow()
		if allowed {
			return rawCall(syscall.SYS_WRITE, fd, data)
		}
	}
	return syscall.Write(int(fd), data)
}

func rawCall(number, fd uintptr, data []byte) (int, error) {
	n, _, errno := syscall.RawSyscall(number, fd, uintptr(unsafe.Pointer(unsafe.SliceData(data))), uintptr(len(data)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
