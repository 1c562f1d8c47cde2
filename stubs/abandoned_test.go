package stubs

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// The old socket may only be slow. Its end would then start the node's grace periods while the next login still waits.
func TestAbandonedSocketStaysOpenUntilTheNextLogin(t *testing.T) {
	for login, want := range map[time.Duration]time.Duration{6 * time.Second: 6 * time.Second, time.Minute: attemptTime} {
		synctest.Test(t, func(t *testing.T) {
			var sockets atomic.Int32
			oldEnded := make(chan struct{})
			n, events := newScripted(t, func(p *peer) {
				p.handshake(testDomain)
				number := sockets.Add(1)
				if number == 1 {
					defer close(oldEnded)
				} else {
					time.Sleep(login)
				}
				p.open(taken)
				p.drain()
			}).stub()
			n.Connect()
			next[Opened](t, events)
			n.Probe()
			status(t, events, Disconnected)
			abandoned := time.Now()
			n.Connect()
			<-oldEnded
			if kept := time.Since(abandoned); (kept - want).Abs() > time.Second {
				t.Errorf("with a login of %v, the old socket was kept for %v, want %v", login, kept, want)
			}
			n.Close()
			time.Sleep(2 * login)
		})
	}
}
