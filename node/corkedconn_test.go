package node

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/netwrite"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

func socketPair(t *testing.T) (*socket, *websocket.Conn) {
	accepted := make(chan *socket, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		hijacker := &corkingHijacker{ResponseWriter: w, limit: timeouts.Short}
		conn, err := websocket.Accept(hijacker, r, nil)
		if err == nil {
			accepted <- &socket{conn: conn, tcp: hijacker.tcp}
		}
	}))
	t.Cleanup(server.Close)
	client, _, err := websocket.Dial(t.Context(), server.URL, nil)
	testbed.Check(t, err)
	t.Cleanup(func() { client.CloseNow() })
	return <-accepted, client
}

func TestASlowWriteIsNotEndedByAPingBehindIt(t *testing.T) {
	n, err := New(Config{Domain: "localhost"})
	testbed.Check(t, err)
	defer n.Close()
	raw, client := socketPair(t)
	defer raw.conn.CloseNow()
	s := newClient(n, raw.conn, raw.tcp, true, "", "").socket
	s.ticker = time.NewTimer(time.Hour)
	s.tcp.out.Lock() // as during a write that waits for the link
	finish := sync.OnceFunc(s.tcp.out.Unlock)
	time.AfterFunc(6*time.Second, finish) // only a tick that pings waits for this
	s.tick()
	finish()
	testbed.Check(t, s.conn.Write(t.Context(), websocket.MessageText, []byte("open")))
	_, _, err = client.Read(t.Context())
	testbed.Check(t, err)
}

func TestHeldFramesMixWithTheWebSocketsOwnUntilItCloses(t *testing.T) {
	s, client := socketPair(t)
	defer s.conn.CloseNow()

	sizes := []int{0, maxShortLength, maxShortLength + 1, netwrite.MinUncopied, 300, netwrite.MinUncopied - 1, 1}
	kinds := []websocket.MessageType{websocket.MessageBinary, websocket.MessageText}
	s.tcp.out.Cork()
	for i, size := range sizes {
		testbed.Check(t, s.writeMessage(kinds[i%2], bytes.Repeat([]byte{byte(i)}, size)))
	}
	testbed.Check(t, s.tcp.out.Uncork())
	for i, size := range sizes {
		kind, got, err := client.Read(t.Context())
		if err != nil || kind != kinds[i%2] || !bytes.Equal(got, bytes.Repeat([]byte{byte(i)}, size)) {
			t.Fatalf("message %d: got %v of %d bytes, %v; want %d bytes", i, kind, len(got), err, size)
		}
	}

	s.conn.CloseRead(t.Context()) // answers the client's close frame
	testbed.Check(t, client.Close(websocket.StatusNormalClosure, "done"))
	s.tcp.out.Cork()
	if s.tcp.holdMessage(byte(websocket.MessageBinary), []byte{1}) {
		t.Error("a frame was accepted after the close frame")
	}
}
