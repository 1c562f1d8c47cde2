package testbed_test

import (
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/internal/testbed"
)

// startShaped starts a router with this uplink. connect returns both ends of a new connection through it.
func startShaped(t *testing.T, up testbed.Shape) (router *testbed.Router, connect func() (client, server net.Conn)) {
	network := new(memnet.Network)
	listener, err := network.Listen("127.0.0.1:0")
	testbed.Check(t, err)
	router = testbed.StartRouterOn(t, network, listener.Addr().String())
	router.Up.SetShape(up)
	address := strings.TrimSuffix(strings.TrimPrefix(router.URL, "ws://"), "/ws")
	return router, func() (client, server net.Conn) {
		client, err := network.Dial(t.Context(), "tcp", address)
		testbed.Check(t, err)
		server, err = listener.Accept()
		testbed.Check(t, err)
		return client, server
	}
}

// transfer returns how long n bytes take from one end to the other.
func transfer(t *testing.T, from, to net.Conn, n int) time.Duration {
	start := time.Now()
	go from.Write(make([]byte, n))
	if _, err := io.ReadFull(to, make([]byte, n)); err != nil {
		t.Error(err)
	}
	return time.Since(start)
}

func TestLinkHasItsRateAndDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		router, connect := startShaped(t, testbed.Shape{Rate: 8000, Delay: time.Second})
		client, server := connect()
		if took := transfer(t, client, server, 80_000); took != 11*time.Second {
			t.Errorf("the uplink took %v, want 11s", took)
		}
		if took := transfer(t, server, client, 500); took != 0 {
			t.Errorf("the downlink took %v, want no time", took)
		}
		router.Up.SetShape(testbed.Shape{Rate: 80_000})
		if took := transfer(t, client, server, 80_000); took != time.Second {
			t.Errorf("the changed uplink took %v, want 1s", took)
		}
		if up, down := router.Up.Bytes(), router.Down.Bytes(); up != 160_000 || down != 500 {
			t.Errorf("counted %d bytes up and %d down, want 160000 and 500", up, down)
		}
	})
}

func TestConnectionsShareALink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		router, connect := startShaped(t, testbed.Shape{Rate: 14_000})
		var transfers sync.WaitGroup
		for range 2 {
			client, server := connect()
			transfers.Go(func() {
				if took := transfer(t, client, server, 70_000); took.Round(time.Second) != 10*time.Second {
					t.Errorf("took %v, want 10s", took)
				}
			})
		}
		transfers.Wait()
		if n := router.Connections(); n != 2 {
			t.Errorf("counted %d connections, want 2", n)
		}
	})
}

func TestSenderWritesAheadByTheBuffer(t *testing.T) {
	for _, buffer := range []int{4000, 4_000_000} {
		synctest.Test(t, func(t *testing.T) {
			router, connect := startShaped(t, testbed.Shape{Rate: 8000, Buffer: buffer})
			client, _ := connect()
			client.SetWriteDeadline(time.Now().Add(time.Second))
			written, _ := client.Write(make([]byte, 2*buffer+100_000))
			if ahead := written - int(router.Up.Bytes()); ahead != buffer {
				t.Errorf("wrote %d bytes ahead, want %d", ahead, buffer)
			}
		})
	}
}
