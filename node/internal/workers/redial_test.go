package workers

import (
	"context"
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/destinations"
)

// dialListed starts a Dialer that has a name on its list, and returns the sockets of its worker, which is in memory.
func dialListed(t *testing.T, name string) (*Dialer, <-chan *websocket.Conn) {
	network := new(memnet.Network)
	listener, err := network.Listen("127.0.0.1:0")
	testbed.Check(t, err)
	objects := make(chan *websocket.Conn)
	worker := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(listeningHeader, "true")
		acceptWith(secret, objects, nil)(w, r)
	})}
	go worker.Serve(listener)
	noRedirects.Transport = network.Client().Transport
	node := onlyNode{http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if conn, err := websocket.Accept(w, r, nil); err == nil {
			conn.CloseRead(context.Background())
		}
	})}
	d := New("localhost", slog.New(slog.DiscardHandler))
	d.listeners.set(name, true)
	url := "http://" + listener.Addr().String()
	d.Configure(node, destinations.Workers{{Names: []string{"chat-*"}, URL: url, Secret: secret}})
	t.Cleanup(func() {
		d.Close()
		worker.Close()
		noRedirects.CloseIdleConnections()
		noRedirects.Transport = nil
	})
	return d, objects
}

func TestAnObjectThatAnotherNodeHasTakenIsLeftToIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, objects := dialListed(t, "chat-1")
		(<-objects).Close(closeReplaced, "")
		select {
		case again := <-objects:
			again.CloseNow()
			t.Error("it was dialled again")
		case <-time.After(time.Hour):
		}
		if names := d.listeners.list(); len(names) > 0 {
			t.Error("still listed:", names)
		}
	})
}

func TestTheTimeBeforeAnOutageLengthensNoPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, objects := dialListed(t, "chat-1")
		object := <-objects
		go object.Read(context.Background()) // answers pings
		time.Sleep(time.Hour)
		failure := time.Now()
		for time.Since(failure) < 20*time.Second { // as if onStart kept throwing
			object.Close(closeByObject, "")
			object = <-objects
		}
		object.CloseNow()
		if outage := time.Since(failure); outage > 40*time.Second {
			t.Error("the object was back after", outage)
		}
	})
}

func TestANameWithoutAWorkerIsForgottenAfterAWeek(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := New("localhost", slog.New(slog.DiscardHandler))
		d.listeners.set("retired-1", true)
		var unserved unservedNames
		for day := range 9 {
			unserved.expire(d.redial(), d.listeners)
			if listed := len(d.listeners.list()) == 1; listed != (day <= 7) {
				t.Errorf("day %d: listed is %t", day, listed)
			}
			time.Sleep(24 * time.Hour)
		}
	})
}
