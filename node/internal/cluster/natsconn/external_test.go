package natsconn

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

func TestBlockedWriteEndsTheConnection(t *testing.T) {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	conn := must(strictDialer{timeouts.Long}.Dial("tcp", listener.Addr().String()))
	conn.SetDeadline(time.Now())
	if _, err := conn.Write([]byte("PING")); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("write: %v", err)
	}
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("read: %v", err)
	}
}
