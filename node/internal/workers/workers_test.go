package workers

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/lag"
)

const secret = "a secret that only these tests use"

func serveWorker(t *testing.T, handler http.HandlerFunc) destinations.Worker {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return destinations.Worker{Names: []string{"chat-*"}, URL: server.URL, Secret: secret}
}

// acceptWith answers a dial as an object with that secret would, and passes the socket on.
func acceptWith(secret string, sockets chan<- *websocket.Conn, options *websocket.AcceptOptions) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c, _ := parseCredential(r.Header.Get("Authorization"))
		w.Header().Set(proofHeader, c.sign(purposeAccept, secret))
		if conn, err := websocket.Accept(w, r, options); err == nil {
			sockets <- conn
		}
	}
}

// onlyNode is a single node that a handler stands in for.
type onlyNode struct{ http.Handler }

func (onlyNode) Wake(string)       {}
func (onlyNode) Dials(string) bool { return true }
func (onlyNode) RenewNames(string) {}

func (onlyNode) Excuses() *lag.Excuses { return nil }

func TestCheckNamesTheKey(t *testing.T) {
	for want, change := range map[string]func(*destinations.Worker){
		"<nil>":          func(*destinations.Worker) {},
		"names: list":    func(w *destinations.Worker) { w.Names = nil },
		"bare name":      func(w *destinations.Worker) { w.Names = []string{"hyperty://localhost/chat"} },
		"listed twice":   func(w *destinations.Worker) { w.Names = []string{"a", "a"} },
		"reserved":       func(w *destinations.Worker) { w.Names = []string{"*"} },
		"both a worker":  func(w *destinations.Worker) { w.Names = []string{"shop"} },
		"secret: needs":  func(w *destinations.Worker) { w.Secret = "short" },
		"not in users":   func(w *destinations.Worker) { w.User = "nobody" },
		"url: expected":  func(w *destinations.Worker) { w.URL = "chat.example.org" },
		"needs https":    func(w *destinations.Worker) { w.URL = "http://chat.example.org" },
		"no placeholder": func(w *destinations.Worker) { w.URL += "/{name}" },
	} {
		w := destinations.Worker{Names: []string{"chat-*"}, URL: "https://chat.example.org", Secret: secret}
		change(&w)
		err := Check(destinations.Workers{w}, []destinations.User{{Name: "shop"}}, "destinations")
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestDialFailsWithTheCause(t *testing.T) {
	elsewhere := serveWorker(t, func(http.ResponseWriter, *http.Request) { t.Error("a redirect was followed") })
	for want, handler := range map[string]http.HandlerFunc{
		"redirects are not followed": http.RedirectHandler(elsewhere.URL, http.StatusFound).ServeHTTP,
		"calls routeNodeRequest":     http.NotFound,
		"did not prove":              acceptWith("another secret", make(chan *websocket.Conn, 1), nil),
	} {
		w := serveWorker(t, handler)
		_, _, err := dialWorker(t.Context(), &w, "localhost", "chat-1", dialTerms{})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestDialsAreBounded(t *testing.T) {
	dialled := make(chan struct{}, 1000)
	w := serveWorker(t, func(_ http.ResponseWriter, r *http.Request) {
		dialled <- struct{}{}
		<-r.Context().Done()
	})
	w.MaxObjects = 2 * maxParallelDials
	p := newPool(w, "localhost", onlyNode{}, newListeners(nil), slog.New(slog.DiscardHandler))
	defer p.close()
	for i := range 1000 {
		p.wake(fmt.Sprint("chat-", i))
	}
	for range maxParallelDials {
		<-dialled
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.objects) != w.MaxObjects || len(dialled) > 0 {
		t.Errorf("%d objects and %d dials", len(p.objects), maxParallelDials+len(dialled))
	}
}

func TestBatchesKeepOrderAndOmitICE(t *testing.T) {
	const count = 2000
	const ice = `{"id":0,"type":"update","from":"mn:/session","to":"mn:/client","body":{"iceServers":[]}}`
	objects, nodes := make(chan *websocket.Conn, 1), make(chan *websocket.Conn, 1)
	w := serveWorker(t, acceptWith(secret, objects, nil))
	p := newPool(w, "localhost", onlyNode{acceptWith("", nodes, nil)}, newListeners(nil), slog.New(slog.DiscardHandler))
	defer p.close()
	p.wake("chat-1")
	object, node := <-objects, <-nodes
	go func() {
		node.Write(t.Context(), websocket.MessageText, []byte(ice))
		for i := range count {
			node.Write(t.Context(), websocket.MessageType(1+i%2), make([]byte, i))
		}
	}()
	object.SetReadLimit(maxBatchBytes + 2*count)
	for i := 0; i < count; {
		_, data, err := object.Read(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for data = data[1:]; len(data) > 0; i++ {
			if kind, size := data[0], binary.BigEndian.Uint32(data[1:]); int(kind) != 1+i%2 || int(size) != i {
				t.Fatalf("message %d has opcode %d and %d bytes", i, kind, size)
			}
			data = data[5+i:]
		}
	}
}

func TestAnsweredMessagesNeedNoPing(t *testing.T) {
	objects, nodes := make(chan *websocket.Conn, 1), make(chan *websocket.Conn, 1)
	var pings atomic.Int32
	counted := func(context.Context, []byte) bool { return pings.Add(1) > 0 }
	w := serveWorker(t, acceptWith(secret, objects, &websocket.AcceptOptions{OnPingReceived: counted}))
	p := newPool(w, "localhost", onlyNode{acceptWith("", nodes, nil)}, newListeners(nil), slog.New(slog.DiscardHandler))
	defer p.close()
	p.wake("chat-1")
	from, to := <-nodes, <-objects
	for range 200 {
		if err := from.Write(t.Context(), websocket.MessageBinary, []byte{1}); err != nil {
			t.Fatal(err)
		}
		if _, _, err := to.Read(t.Context()); err != nil {
			t.Fatal(err)
		}
		from, to = to, from
	}
	if n := pings.Load(); n > 0 {
		t.Errorf("%d pings", n)
	}
}
