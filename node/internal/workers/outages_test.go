package workers

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/lag"
	"github.com/hyroute/hyroute/runtime/address"
)

// An excusingNode greets each object, and records when the excuses end.
type excusingNode struct {
	onlyNode
	mu     sync.Mutex
	active int
	ended  map[string][]time.Time
}

func (n *excusingNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if conn, err := websocket.Accept(w, r, nil); err == nil {
		go conn.Write(conn.CloseRead(context.Background()), websocket.MessageText, []byte("{}"))
	}
}

func (n *excusingNode) Excuses() *lag.Excuses {
	var excused string
	var runtime lag.Client
	find := func(name string) (address.Address, bool) {
		owner := address.MustParse("runtime://localhost/" + name)
		excused = name
		runtime = lag.Runtime(owner)
		return owner, true
	}
	return lag.NewExcuses(find, func(c lag.Client, begins bool) {
		if c == runtime {
			n.record(excused, begins)
		}
	})
}

func (n *excusingNode) record(name string, begins bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if begins {
		n.active++
		return
	}
	n.active--
	n.ended[name] = append(n.ended[name], time.Now())
}

// dialMany has a pool dial listening objects of a worker in memory, and waits for ten minutes.
func dialMany(t *testing.T, count int, handler http.HandlerFunc) (n *excusingNode, start time.Time) {
	network := new(memnet.Network)
	listener, err := network.Listen("127.0.0.1:0")
	testbed.Check(t, err)
	worker := &http.Server{Handler: handler}
	go worker.Serve(listener)
	noRedirects.Transport = network.Client().Transport
	n = &excusingNode{ended: map[string][]time.Time{}}
	config := destinations.Worker{URL: "http://" + listener.Addr().String(), Secret: secret}
	p := newPool(config, "localhost", n, newListeners(nil), slog.New(slog.DiscardHandler))
	t.Cleanup(func() {
		p.close()
		worker.Close()
		noRedirects.CloseIdleConnections()
		noRedirects.Transport = nil
	})
	start = time.Now()
	for i := range count {
		p.redial(fmt.Sprint("chat-", i))
	}
	time.Sleep(10 * time.Minute)
	synctest.Wait()
	return n, start
}

// listenerThat answers a dial after a delay, and passes on the socket.
func listenerThat(delay time.Duration, serve func(name string, conn *websocket.Conn)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(delay)
		c, _ := parseCredential(r.Header.Get("Authorization"))
		w.Header().Set(proofHeader, c.sign(purposeAccept, secret))
		w.Header().Set(listeningHeader, "true")
		if conn, err := websocket.Accept(w, r, nil); err == nil {
			defer conn.CloseNow()
			serve(c.name, conn)
		}
	}
}

func readToEnd(conn *websocket.Conn) {
	for err := error(nil); err == nil; {
		_, _, err = conn.Read(context.Background())
	}
}

func sayStarted(conn *websocket.Conn) {
	conn.Write(context.Background(), websocket.MessageText, []byte(saysListening))
}

func TestAnObjectIsExcusedUntilItHasStarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 100
		var started sync.Map
		var queued atomic.Int64 // the starts take turns, and the last ones wait for longer than startLimit
		n, _ := dialMany(t, count, listenerThat(8*time.Second, func(name string, conn *websocket.Conn) {
			time.AfterFunc(40*time.Second+time.Duration(queued.Add(1))*time.Second, func() {
				started.Store(name, time.Now())
				sayStarted(conn)
			})
			readToEnd(conn)
		}))
		var delays []time.Duration
		for name, ends := range n.ended {
			at, _ := started.Load(name)
			if len(ends) != 1 {
				t.Fatalf("the excuses of %s ended at %v", name, ends)
			}
			delays = append(delays, ends[0].Sub(at.(time.Time)))
		}
		// The objects that have yet to start are busy, so only the last one needs no further time.
		least, most := slices.Min(delays), slices.Max(delays)
		if least != 0 || most == 0 || most > turnsToReturn*count*timePerObject {
			t.Errorf("excuses have outlasted a start by %v to %v", least, most)
		}
		if len(n.ended) != count {
			t.Errorf("%d excuses have ended", len(n.ended))
		}
	})
}

func TestAnObjectThatDoesNotReturnLosesItsExcuse(t *testing.T) {
	closeAtOnce := func(_ string, conn *websocket.Conn) { conn.Close(closeByObject, "") }
	for name, c := range map[string]struct {
		handler http.HandlerFunc
		within  time.Duration
	}{
		"refused":       {http.NotFound, 15 * time.Second},
		"silent worker": {func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, dialTimeout},
		"failing start": {listenerThat(0, closeAtOnce), 15 * time.Second},
		"crashing":      {listenerThat(0, func(string, *websocket.Conn) {}), 15 * time.Second},
		"endless start": {listenerThat(0, func(_ string, conn *websocket.Conn) { readToEnd(conn) }), startLimit},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const count = 40
				n, start := dialMany(t, count, c.handler)
				for name, ends := range n.ended {
					if len(ends) != 1 || ends[0].Sub(start) > c.within || ends[0].Sub(start) < failureTolerance {
						t.Errorf("the excuses of %s ended at %v", name, ends)
					}
				}
				if len(n.ended) != count || n.active != 0 {
					t.Errorf("%d excuses have ended, and %d go on", len(n.ended), n.active)
				}
			})
		})
	}
}

func TestObjectsThatShareAThreadAreNotTakenForDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 100
		const wakeTime = 200 * time.Millisecond
		var dials atomic.Int32
		dialMany(t, count, listenerThat(0, func(_ string, conn *websocket.Conn) {
			dials.Add(1)
			sleep.For(t.Context(), pingInterval+count*wakeTime) // nothing is read, so no ping is answered
			sayStarted(conn)
			readToEnd(conn)
		}))
		if dials.Load() != count {
			t.Errorf("%d dials for %d objects", dials.Load(), count)
		}
	})
}

func TestANodeWithoutStorageWaitsWhileObjectsKeepReturning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ended time.Time
		all := newOutages(func(name string) func() {
			if name != "" {
				return func() {}
			}
			return func() { ended = time.Now() }
		})
		start := time.Now()
		all.expectReturns()
		for _, pause := range []time.Duration{14 * time.Second, 14 * time.Second, 16 * time.Second} {
			time.Sleep(pause)
			synctest.Wait()
			all.begin(&object{name: "late"})
		}
		time.Sleep(time.Hour)
		synctest.Wait()
		if waited := ended.Sub(start); waited != 28*time.Second+returnPause {
			t.Errorf("the excuse ended after %v", waited)
		}
	})
}

func TestDialsThatTimeOutOnAWorkerThatAnswersOthersAreNoFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dials atomic.Int64
		n, start := dialMany(t, 9, func(w http.ResponseWriter, r *http.Request) {
			c, _ := parseCredential(r.Header.Get("Authorization"))
			if c.name == "chat-0" && dials.Add(1) <= 3 {
				<-r.Context().Done()
				return
			}
			// The others start one after another.
			listenerThat(0, func(name string, conn *websocket.Conn) {
				time.AfterFunc(time.Duration(name[len(name)-1]-'0')*5*time.Second, func() {
					conn.Write(context.Background(), websocket.MessageText, []byte(saysListening))
				})
				readToEnd(conn)
			})(w, r)
		})
		n.mu.Lock()
		defer n.mu.Unlock()
		if took := n.ended["chat-0"][0].Sub(start); took < 3*dialTimeout {
			t.Errorf("its excuse ended after %v, before its fourth dial", took)
		}
	})
}
