//go:build !unix

package nonblocking

import (
	"errors"
	"net"
)

const supported = false

func read(uintptr, []byte) (int, error)  { return 0, errors.ErrUnsupported }
func write(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }

// Pending is always false on this system.
func Pending(net.Conn) bool { return false }
