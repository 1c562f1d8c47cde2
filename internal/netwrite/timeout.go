package netwrite

import (
	"net"
	"slices"
	"time"
)

// partSize is what the slowest link moves in about eight seconds.
const partSize = 64 << 10

// InParts gives each part of b its own timeout, so that a slow link is not taken for a dead one.
func InParts(conn net.Conn, b []byte, timeout time.Duration) error {
	for part := range slices.Chunk(b, partSize) {
		if err := conn.SetWriteDeadline(time.Now().Add(timeout)); err != nil {
			return err
		}
		if _, err := conn.Write(part); err != nil {
			return err
		}
	}
	return nil
}
