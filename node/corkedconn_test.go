package node

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/netwrite"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

func TestHeldFramesMixWithTheWebSocketsOwnUntilItCloses(t *testing.T) {
	accepted := make(chan *socket, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		hijacker := &corkingHijacker{ResponseWriter: w, limit: timeouts.Short}
		conn, err := websocket.Accept(hijacker, r, nil)
		if err == nil {
			accepted <- &socket{conn: conn, tcp: hijacker.tcp}
		}
	}))
	defer server.Close()
	client, _, err := websocket.Dial(t.Context(), server.URL, nil)
	testbed.Check(t, err)
	defer client.CloseNow()
	s := <-accepted
	defer s.conn.CloseNow()

	sizes := []int{0, maxShortLength, maxShortLength + 1, netwrite.MinUncopied, 300, netwrite.MinUncopied - 1, 1}
	s.tcp.out.Cork()
	for i, size := range sizes {
		testbed.Check(t, s.writeMessage(websocket.MessageBinary, bytes.Repeat([]byte{byte(i)}, size)))
	}
	testbed.Check(t, s.tcp.out.Uncork())
	for i, size := range sizes {
		kind, got, err := client.Read(t.Context())
		if err != nil || kind != websocket.MessageBinary || !bytes.Equal(got, bytes.Repeat([]byte{byte(i)}, size)) {
			t.Fatalf("message %d: got %v of %d bytes, %v; want %d bytes", i, kind, len(got), err, size)
		}
	}

	s.conn.CloseRead(t.Context()) // answers the client's close frame
	testbed.Check(t, client.Close(websocket.StatusNormalClosure, "done"))
	s.tcp.out.Cork()
	if s.tcp.holdBinary([]byte{1}) {
		t.Error("a frame was accepted after the close frame")
	}
}
