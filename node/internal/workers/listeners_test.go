package workers

import (
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/testbed"
)

func TestAFailedWriteIsRepeated(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "missing")
	l := newListeners(NewFileStore(folder))
	l.set("chat-1", true)
	l.set("chat-2", true)
	if err := l.sync(t.Context()); err == nil || l.durable() {
		t.Fatal("a failed write went unnoticed")
	}
	l.set("chat-1", false)
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	next := newListeners(NewFileStore(folder))
	for _, each := range []*listeners{l, next} {
		if err := each.sync(t.Context()); err != nil || !each.durable() || !slices.Equal(each.list(), []string{"chat-2"}) {
			t.Errorf("got %v and %v", each.list(), err)
		}
	}
}

func TestRedialsLeaveRoomForSenders(t *testing.T) {
	dialled := make(chan string, 1000)
	w := serveWorker(t, func(_ http.ResponseWriter, r *http.Request) {
		dialled <- r.Header.Get(onlyListenerHeader)
		<-r.Context().Done()
	})
	p := newPool(w, "localhost", onlyNode{}, newListeners(nil), slog.New(slog.DiscardHandler))
	defer p.close()
	for i := range 500 {
		p.redial(fmt.Sprint("chat-", i))
	}
	for range maxParallelDials / 2 {
		<-dialled
	}
	p.redial("chat-last")
	p.wake("chat-last")
	if unasked := <-dialled; unasked != "false" {
		t.Error("a further listener was dialled first")
	}
}

func TestAnObjectThatNoLongerListensIsForgotten(t *testing.T) {
	w := serveWorker(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(listeningHeader, "false")
		w.WriteHeader(http.StatusGone)
	})
	l := newListeners(nil)
	l.set("chat-1", true)
	p := newPool(w, "localhost", onlyNode{}, l, slog.New(slog.DiscardHandler))
	p.redial("chat-1")
	p.tasks.Wait()
	if len(l.list()) > 0 || p.has("chat-1") {
		t.Error("it is still listed")
	}
}

func TestAListenerKeepsItsPlaceAndStarvesNobody(t *testing.T) {
	objects, nodes := make(chan *websocket.Conn, 3), make(chan *websocket.Conn, 3)
	w := serveWorker(t, acceptWith(secret, objects, nil))
	w.MaxObjects = 1
	p := newPool(w, "localhost", onlyNode{acceptWith("", nodes, nil)}, newListeners(nil), slog.New(slog.DiscardHandler))
	defer p.close()
	p.wake("chat-1")
	object, node := <-objects, <-nodes
	for _, says := range []string{saysListening, saysNotListening} {
		object.Write(t.Context(), websocket.MessageText, []byte(says))
		object.Write(t.Context(), websocket.MessageText, []byte("{}"))
		if _, data, err := node.Read(t.Context()); string(data) != "{}" {
			t.Fatalf("the node got %q and %v", data, err)
		}
		p.objects["chat-1"].activity.at.Store(0)
		p.wake("chat-" + says)
		if p.has("chat-1") != (says == saysListening) || !p.has("chat-"+says) {
			t.Fatalf("after %q, connected are the first: %t, and a new one: %t", says, p.has("chat-1"), p.has("chat-"+says))
		}
	}
}

// cutOffNode leaves all objects to other nodes.
type cutOffNode struct{ onlyNode }

func (cutOffNode) Dials(string) bool { return false }

func TestACutOffNodeLeavesItsListenersAlone(t *testing.T) {
	w := serveWorker(t, http.NotFound)
	l := newListeners(nil)
	l.set("chat-1", true)
	p := newPool(w, "localhost", cutOffNode{}, l, slog.New(slog.DiscardHandler))
	p.redial("chat-1")
	p.tasks.Wait()
	if len(l.list()) != 1 || p.listening != 0 {
		t.Errorf("%v are listed, and %d counted", l.list(), p.listening)
	}
}

func TestAStoredNameMayHaveWhiteSpace(t *testing.T) {
	folder := t.TempDir()
	names := map[string]bool{"chat-東京\u3000本社": true, "chat-a\u00a0b": true, "chat-1": true}
	testbed.Check(t, NewFileStore(folder).Change(t.Context(), names))
	if loaded, err := NewFileStore(folder).Load(t.Context()); err != nil || !maps.Equal(loaded, names) {
		t.Errorf("got %v and %v", loaded, err)
	}
}
