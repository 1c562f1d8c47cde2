package stubs

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
)

// Lone messages fill a socket whose node does not read, so one of them is written in part. put never waits, and all
// arrive whole and in order.
func TestLoneMessagesToAFullSocket(t *testing.T) {
	accepted := make(chan *websocket.Conn, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn, _ := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: []string{Subprotocol}})
		handshake := `{"id":1,"type":"handshake","from":"mn:/session","to":"mn:/client",` +
			`"body":{"nonce":"n","domain":"a.example","protocol":2}}`
		_ = conn.Write(t.Context(), websocket.MessageText, []byte(handshake))
		accepted <- conn
	}))
	defer server.Close()
	socket, err := Dial(t.Context(), server.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	node := <-accepted
	defer node.CloseNow()

	marks := make(chan Event, 1024)
	q := newQueue(func(e Event) { marks <- e })
	ended := make(chan error)
	go func() { ended <- q.run(socket) }()
	for idle := false; !idle; runtime.Gosched() {
		q.mu.Lock()
		idle = q.idle != nil
		q.mu.Unlock()
	}
	random := rand.New(rand.NewPCG(1, 2))
	var sent []string
	for len(marks) == 0 {
		sent = append(sent, fmt.Sprint(len(sent), strings.Repeat("x", random.IntN(maxLone-8))))
		q.lastPut = time.Time{}
		if err := q.put(websocket.MessageText, []byte(sent[len(sent)-1])); err != nil {
			t.Fatal(err)
		}
	}
	q.finish()
	for i, want := range sent {
		if _, got, err := node.Read(t.Context()); err != nil || string(got) != want {
			t.Fatalf("message %d of %d: %.20q, %v", i, len(sent), got, err)
		}
	}
	if err := <-ended; err != nil || q.bytes != 0 {
		t.Errorf("the writer ended with %v and %d bytes left", err, q.bytes)
	}
}
