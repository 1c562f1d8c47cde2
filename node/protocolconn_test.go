package node

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/memnet"
)

// A socket whose client does not read is closed at once, in the middle of what is written to it: one large message, or many small ones.
func TestCloseOfAStreamThatIsStuck(t *testing.T) {
	frames, ends := make([]byte, 60<<10), []int{}
	for end := 1 << 10; end <= len(frames); end += 1 << 10 {
		ends = append(ends, end)
	}
	for protocol, write := range map[string]func(*protocolConn) error{
		"mqtt":      func(s *protocolConn) error { return s.WriteEach(make([]byte, 1<<20), []int{1 << 20}, time.Minute) },
		"v12.stomp": func(s *protocolConn) error { return s.WriteEach(frames, ends, time.Minute) },
	} {
		t.Run(protocol, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				took := make(chan time.Duration, 1)
				w := newWorldOn(t, new(memnet.Network), func(c *Config) {
					c.Protocols = map[string]func(net.Conn){protocol: func(conn net.Conn) {
						for {
							late := time.AfterFunc(100*time.Millisecond, func() {
								begin := time.Now()
								conn.Close()
								took <- time.Since(begin)
							})
							if write(conn.(*protocolConn)) != nil {
								return
							}
							late.Stop()
						}
					}}
				})
				options := &websocket.DialOptions{HTTPClient: w.httpClient(), Subprotocols: []string{protocol}}
				conn, _, err := websocket.Dial(context.Background(), w.url(), options)
				check(t, err)
				defer conn.CloseNow()
				if d := <-took; d > 0 {
					t.Errorf("after %v", d)
				}
			})
		})
	}
}

// pipes is a listener without a network, for tests where time passes by itself.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}
func (p pipes) Close() error   { return nil }
func (p pipes) Addr() net.Addr { return remoteAddr("pipe") }

func (p pipes) dial(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	p <- theirs
	return ours, nil
}

// A client of another protocol that is slow gets a large message whole, though it takes longer than it may be silent.
func TestSlowSocketOfAnotherProtocol(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 30 * time.Second
		large := strings.Repeat("x", 20*writeChunk)
		listener := make(pipes)
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			hijacker := &corkingHijacker{ResponseWriter: w, limit: limit}
			socket, err := websocket.Accept(hijacker, r, nil)
			if err != nil {
				t.Error(err)
				return
			}
			s := &protocolConn{socket: socket, tcp: hijacker.tcp, text: true}
			if err := s.WriteEach([]byte("small"+large), []int{5, 5, 5 + len(large)}, limit); err != nil {
				t.Error(err)
			}
			socket.CloseNow()
		})}
		served := make(chan error)
		go func() { served <- server.Serve(listener) }()
		client := &http.Client{Transport: &http.Transport{DialContext: listener.dial}}
		socket, _, err := websocket.Dial(t.Context(), "ws://node/", &websocket.DialOptions{HTTPClient: client})
		check(t, err)
		socket.SetReadLimit(-1)
		if _, small, err := socket.Read(t.Context()); string(small) != "small" {
			t.Errorf("%.9q came first: %v", small, err)
		}
		kind, message, err := socket.Reader(t.Context())
		if err != nil || kind != websocket.MessageText {
			t.Fatalf("%v, %v", kind, err)
		}
		got := 0
		for b := make([]byte, writeChunk); err == nil; {
			time.Sleep(limit / 2)
			var n int
			n, err = io.ReadFull(message, b)
			got += n
		}
		if got != len(large) {
			t.Errorf("%d of %d bytes came: %v", got, len(large), err)
		}
		socket.CloseNow()
		close(listener)
		<-served
	})
}

// Whatever the order in which a client offers versions, the newest one is taken.
func TestNewestSubprotocol(t *testing.T) {
	w := newWorld(t, func(c *Config) {
		serve := func(conn net.Conn) { conn.Close() }
		c.Protocols = map[string]func(net.Conn){"v10.stomp": serve, "v11.stomp": serve, "v12.stomp": serve}
	})
	socket, _, err := websocket.Dial(t.Context(), w.url(), &websocket.DialOptions{Subprotocols: []string{"v10.stomp", "v12.stomp", "v11.stomp"}})
	check(t, err)
	defer socket.CloseNow()
	if got := socket.Subprotocol(); got != "v12.stomp" {
		t.Errorf("it is %s", got)
	}
}

// A client that can name no subprotocol names the protocol in its URL, and others there get nothing.
func TestProtocolInThePath(t *testing.T) {
	w := newWorld(t, func(c *Config) {
		c.Protocols = map[string]func(net.Conn){"v12.stomp": func(conn net.Conn) {
			if _, err := io.WriteString(conn, "here"); err != nil {
				t.Error(err)
			}
			conn.Close()
		}}
	})
	socket, _, err := websocket.Dial(t.Context(), w.url()+"/v12.stomp", nil)
	check(t, err)
	defer socket.CloseNow()
	if _, got, err := socket.Read(t.Context()); string(got) != "here" {
		t.Errorf("%q, %v", got, err)
	}
	if _, r, err := websocket.Dial(t.Context(), w.url()+"/v13.stomp", nil); err == nil || r.StatusCode != http.StatusNotFound {
		t.Errorf("another name: %v, %v", r, err)
	}
}
