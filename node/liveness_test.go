package node

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// rawUpgrade is a socket that has upgraded and then says nothing at all.
func rawUpgrade(t *testing.T, w *world) net.Conn {
	t.Helper()
	dial := new(net.Dialer).DialContext
	if w.network != nil {
		dial = w.network.Dial
	}
	conn, err := dial(t.Context(), "tcp", w.server.Listener.Addr().String())
	check(t, err)
	t.Cleanup(func() { conn.Close() })
	fmt.Fprintf(conn, "GET /ws HTTP/1.1\r\nHost: a.example\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n")
	return conn
}

// The defaults of Limits.
const (
	pingEvery = 10 * time.Second
	pingLimit = 10 * time.Second
)

// openLate keeps OpenLimit from closing a client that only pings are to test.
func openLate(c *Config) { c.Limits.OpenLimit = time.Hour }

func TestSilentClientIsPinged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorldOn(t, new(memnet.Network), openLate)
		start := time.Now()
		got, err := io.ReadAll(rawUpgrade(t, w))
		check(t, err)
		if !bytes.Contains(got, []byte{0x89}) {
			t.Errorf("no ping in %q", got)
		}
		if took := time.Since(start); took < pingEvery+pingLimit || took > 2*pingEvery+pingLimit {
			t.Errorf("closed after %v", took)
		}
		w.until("the client is gone", func() bool { return len(w.node.sockets.list()) == 0 })
	})
}

// Whose socket ends in the middle of a ping is gone at once: nobody waits for the answer.
func TestClientThatGoesWhileItIsPinged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorldOn(t, new(memnet.Network), openLate)
		conn := rawUpgrade(t, w)
		_, err := bufio.NewReader(conn).ReadString(0x89)
		check(t, err)
		conn.Close()
		synctest.Wait()
		if len(w.node.sockets.list()) != 0 {
			t.Error("the ping was waited for")
		}
	})
}

func TestClientThatAnswersPingsStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pings := make(chan struct{}, 1)
		w := newWorldOn(t, new(memnet.Network), func(c *Config) { c.AllowUnsigned = true })
		ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
		defer cancel()
		onPing := func(context.Context, []byte) bool {
			select {
			case pings <- struct{}{}:
			default:
			}
			return true
		}
		options := &websocket.DialOptions{HTTPClient: w.httpClient(), OnPingReceived: onPing}
		conn, _, err := websocket.Dial(ctx, w.url(), options)
		check(t, err)
		defer conn.CloseNow()
		url := "runtime://a.example/legacy"
		open := `{"id":1,"type":"open","from":"` + url + `","to":"mn:/session"}`
		check(t, conn.Write(ctx, websocket.MessageText, []byte(open)))
		read := make(chan error, 1)
		go func() {
			_, _, err := conn.Read(ctx) // the answer
			if err == nil {
				_, _, err = conn.Read(ctx) // only pings come now
			}
			read <- err
		}()
		for range 5 {
			select {
			case <-pings:
			case err := <-read:
				t.Fatal(err)
			}
		}
		if w.away(url) {
			t.Error("the client is gone")
		}
	})
}

func TestClientThatOpensNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 5 * time.Second
		w := newWorldOn(t, new(memnet.Network), func(c *Config) { c.Limits.OpenLimit = limit })
		start := time.Now()
		opened, idle := w.enter(), w.dial(true)
		if code := idle.closed(); code != websocket.StatusPolicyViolation || time.Since(start) != limit {
			t.Errorf("closed with %d after %v", code, time.Since(start))
		}
		synctest.Wait()
		opened.quiet() // a client that has opened outlasts the limit
	})
}

func TestCloseEndsEverything(t *testing.T) {
	before := runtime.NumGoroutine()
	w := newWorld(t, func(c *Config) { c.Limits.CloseLimit = 100 * time.Millisecond })
	users := []*user{w.enter(), w.enter(), w.dial(true)}
	rawUpgrade(t, w)
	w.until("all are in", func() bool { return len(w.node.sockets.list()) == 4 })
	users[0].drop()
	for _, u := range users[1:] {
		go func() {
			for {
				if _, err := u.read(); err != nil {
					return
				}
			}
		}()
	}
	w.node.Close()
	w.node.Close()
	if n := w.clock.running(); n != 0 {
		t.Errorf("%d timers run", n)
	}
	response := w.get("/ws")
	if response.StatusCode != 503 {
		t.Errorf("a socket after Close gets %d", response.StatusCode)
	}
	w.server.Close()
	for _, u := range users {
		u.conn.CloseNow()
	}
	w.until("no goroutine is left", func() bool { return runtime.NumGoroutine() <= before+2 })
}

func TestTooManyClients(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.Limits.Clients = 2 })
	w.enter()
	a := w.enter()
	ctx, cancel := context.WithTimeout(context.Background(), timeouts.Short)
	defer cancel()
	conn, _, err := websocket.Dial(ctx, w.url(), nil)
	check(t, err)
	defer conn.CloseNow()
	if _, _, err := conn.Read(ctx); websocket.CloseStatus(err) != websocket.StatusTryAgainLater {
		t.Errorf("the third is closed with %v", err)
	}
	a.drop()
	w.until("there is room", func() bool { return len(w.node.sockets.list()) == 1 })
	w.enter()
}

// The WebSocket library would close the socket after a ping has waited 5 s for another write.
func TestPingMayWaitBehindAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorldOn(t, new(memnet.Network), openLate)
		conn := rawUpgrade(t, w)
		synctest.Wait()
		c := w.node.sockets.list()[0].(*client)
		c.out.claim() // as a writer does that is busy with a slow link
		time.Sleep(pingEvery + 3*pingLimit)
		released := time.Now()
		go c.socket.write()
		_, err := io.ReadAll(conn)
		check(t, err)
		if took := time.Since(released); took != pingLimit {
			t.Errorf("closed %v after the ping was written", took)
		}
	})
}
