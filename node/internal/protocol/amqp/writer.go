package amqp

import (
	"io"
	"net"
	"time"

	"github.com/hyroute/hyroute/internal/netwrite"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
)

const (
	writeTimeout  = 30 * time.Second
	lingerTimeout = 500 * time.Millisecond
)

func write(conn net.Conn, b []byte) error { return netwrite.InParts(conn, b, writeTimeout) }

// writeLoop writes the batches that next returns, until it reports the last one. It sends an empty frame after a
// heartbeat interval without output; 0 means never.
func writeLoop(conn net.Conn, wakeup <-chan struct{}, heartbeat time.Duration, next func() (*[]byte, bool)) error {
	ticks := time.Tick(heartbeat)
	quiet := false
	for {
		b, last := next()
		var err error
		if b != nil {
			err = write(conn, *b)
			quiet = false
			recycle(b)
		} else if !last {
			select {
			case <-wakeup:
			case <-ticks:
				if quiet {
					err = write(conn, []byte(codec.EmptyFrame))
				}
				quiet = true
			}
		}
		if err != nil || last {
			return err
		}
	}
}

// linger lets the client read the last frame. Closing a socket with unread input would reset it.
func linger(conn net.Conn) {
	if conn.SetReadDeadline(time.Now().Add(lingerTimeout)) == nil {
		_, _ = io.Copy(io.Discard, conn) // until the client closes, or the deadline
	}
}
