package p2p

import (
	"net"
	"os"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/hyroute/hyroute/internal/testbed"
)

func readBufferOf(t *testing.T, socket *net.UDPConn) (size int) {
	t.Helper()
	raw, err := socket.SyscallConn()
	testbed.Check(t, err)
	testbed.Check(t, raw.Control(func(fd uintptr) {
		size, err = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF)
	}))
	testbed.Check(t, err)
	return size / 2 // Linux doubles the requested size for its bookkeeping
}

func TestUDPSocketsGetTheLargestReadBufferAllowed(t *testing.T) {
	text, err := os.ReadFile("/proc/sys/net/core/rmem_max")
	if err != nil {
		t.Skip(err)
	}
	allowed, err := strconv.Atoi(strings.TrimSpace(string(text)))
	testbed.Check(t, err)
	candidate, err := newSystemNet().ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	testbed.Check(t, err)
	defer candidate.Close()
	turn, err := newSystemNet().ListenPacket("udp4", "127.0.0.1:0")
	testbed.Check(t, err)
	defer turn.Close()

	// pion avoids an allocation for each packet only if the socket is a *net.UDPConn.
	for _, socket := range []*net.UDPConn{candidate.(*net.UDPConn), turn.(*net.UDPConn)} {
		if got, want := readBufferOf(t, socket), min(allowed, receiveBuffer); got != want {
			t.Errorf("the read buffer has %d bytes, want %d", got, want)
		}
	}
}
