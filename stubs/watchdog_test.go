package stubs

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/message"
)

// timeline is one entry of testdata/watchdog.json, which the TypeScript watchdog plays too. Times are in ms. In
// Answers and Dials -1 is never and the last value repeats; a dial of 0 is refused.
type timeline struct {
	Name           string
	Silence, Until int
	Refused        int // the time until the re-open was refused
	RoundTrip      int
	Events         [][3]any
	Answers, Dials []int
	readerIsLate   bool // answers have arrived at once, and their times say when they are read
	outcome
}

type outcome struct {
	Probes []int
	Dead   int
	Spare  bool
}

func ms(n int) time.Duration { return time.Duration(n) * time.Millisecond }

func (line timeline) play(t *testing.T, delay time.Duration) (got outcome, learned time.Duration) {
	node := newScripted(t, func(p *peer) {
		p.handshake(testDomain)
		p.drain()
	})
	began := time.Now()
	now := func() int { return int(time.Since(began).Round(time.Millisecond).Milliseconds()) }
	d := newWatchdog(&Socket{wire: &wire{}, silence: ms(line.Silence)}, delay)
	d.roundTrip = func() time.Duration { return ms(line.RoundTrip) }
	d.spread = idleSpareSpread / 2
	d.reopenRefused(ms(line.Refused))
	hear := func() {
		d.heard()
		d.reading()
	}
	d.unread = func() bool { return line.readerIsLate }
	d.probe = func() {
		if after := line.Answers[min(len(got.Probes), len(line.Answers)-1)]; after >= 0 {
			time.AfterFunc(ms(after), hear)
		}
		got.Probes = append(got.Probes, now())
	}
	dials := 0
	d.dial = func(ctx context.Context) (*Socket, error) {
		after := line.Dials[min(dials, len(line.Dials)-1)]
		if dials++; after == 0 {
			return nil, errors.New("refused")
		}
		var connected <-chan time.Time
		if after > 0 {
			connected = time.After(ms(after))
		}
		select {
		case <-connected:
			return Dial(ctx, "ws://node/ws", node.dial)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	for _, e := range line.Events {
		size := int(e[2].(float64))
		time.AfterFunc(ms(int(e[0].(float64))), map[string]func(){
			"frame": func() { d.sentFrame(true) },
			"ack":   func() { d.sentFrame(false) },
			"text":  d.expectAnswer,
			"acks": func() {
				for range size {
					d.sentFrame(false)
				}
			},
			"heard": hear, "suspect": d.suspect,
		}[e[1].(string)])
	}
	until := time.Hour
	if line.Until > 0 {
		until = ms(line.Until)
	}
	ctx, cancel := context.WithTimeout(t.Context(), until)
	defer cancel()
	spare, dead := d.run(ctx)
	if dead {
		got.Dead = now()
	}
	if got.Spare = spare != nil; got.Spare {
		spare.Close()
	}
	return got, d.recentDelay()
}

func TestWatchdogTimelines(t *testing.T) {
	text, err := os.ReadFile("testdata/watchdog.json")
	var lines []timeline
	if err = errors.Join(err, json.Unmarshal(text, &lines)); err != nil || len(lines) == 0 {
		t.Fatal(err)
	}
	for _, line := range lines {
		synctest.Test(t, func(t *testing.T) {
			got, _ := line.play(t, 0)
			if !slices.Equal(got.Probes, line.Probes) || got.Dead != line.Dead || got.Spare != line.Spare {
				t.Errorf("%s: got %+v, want %+v", line.Name, got, line.outcome)
			}
		})
	}
}

// A socket is kept as long as a probe takes no longer than a new socket's handshake, however slow that is. Once it has
// died, a sender finds out in a time that the delay bounds.
func TestWatchdogTellsSlowFromDead(t *testing.T) {
	for seed := range tier.EachSeed(200) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			trip := 1 + random.IntN([]int{100, 500, 3000}[seed%3])
			line := timeline{Dials: []int{3 * trip}}
			for range 1 + random.IntN(20) {
				line.Answers = append(line.Answers, 1+random.IntN(3*trip))
			}
			alive := len(line.Answers)
			line.Answers = append(line.Answers, -1)
			for at := 1; at < 400_000; at += 1 + random.IntN(2000) {
				kind := []string{"frame", "frame", "text", "ack", "suspect"}[random.IntN(5)]
				line.Events = append(line.Events, [3]any{float64(at), kind, float64(random.IntN(1000))})
			}
			got, _ := line.play(t, 0)
			if len(got.Probes) != alive+1 {
				t.Fatalf("seed %d: given up at probe %d; the socket died at %d", seed, len(got.Probes), alive+1)
			}
			if took := got.Dead - got.Probes[alive]; took > 1400+20*trip {
				t.Errorf("seed %d: the verdict took %d ms at a round trip of %d", seed, took, trip)
			}
		})
	}
}

// In a busy process, a spare socket's goroutine may run long before the reader of the old one.
func TestAnAnswerThatWaitsToBeReadKeepsTheSocket(t *testing.T) {
	for _, dial := range []int{120, 0} {
		for _, late := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				line := timeline{Events: [][3]any{{100.0, "frame", 200.0}}, Answers: []int{11_000}, Dials: []int{dial}}
				line.Until, line.readerIsLate = 12_000, late
				if got, _ := line.play(t, 0); (got.Dead == 0) != late {
					t.Errorf("dial %d, unread bytes %v: got %+v", dial, late, got)
				}
			})
		}
	}
}

// If every socket stalls for longer than the first wait, reconnecting must not go on for ever.
func TestWatchdogLearnsFromSocketsThatDieYoung(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		line := timeline{Events: [][3]any{{100.0, "frame", 200.0}}, Answers: []int{8000}, Dials: []int{120}, Until: 11000}
		var delay time.Duration
		for range 7 {
			var got outcome
			if got, delay = line.play(t, delay); got.Dead == 0 {
				return
			}
		}
		t.Error("seven sockets in a row were given up")
	})
}

// answerProbes answers until the socket ends or mute is set.
func (p *peer) answerProbes(mute *atomic.Bool) {
	for e, ok := p.read(); ok; e, ok = p.read() {
		if mute.Load() {
			<-p.over
			return
		}
		p.say(e.ID, message.Response, e.To, e.From, `{"code":200}`)
	}
}

func TestDeadSocketIsReplacedByItsSpare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mute atomic.Bool
		var sockets atomic.Int32
		n, events := newScripted(t, func(p *peer) {
			first := sockets.Add(1) == 1
			p.handshake(testDomain)
			if first {
				p.open(taken)
			}
			p.answerProbes(&mute) // and the re-open
		}).stub()
		n.Connect()
		next[Opened](t, events)
		time.Sleep(time.Hour + time.Second)
		if len(events) > 0 || sockets.Load() != 1 {
			t.Fatalf("an idle hour gave %d events and %d sockets", len(events), sockets.Load())
		}
		mute.Store(true)
		began := time.Now()
		n.Probe()
		c := status(t, events, Disconnected)
		silence, ok := errors.AsType[*SilenceError](c.Err)
		if c.Reason != "timed-out" || !ok || silence.Since.After(began) || time.Since(began) > time.Second {
			t.Fatalf("after %v: %+v", time.Since(began), c)
		}
		mute.Store(false)
		n.Connect()
		if c := status(t, events, Live); !c.Resumed || sockets.Load() != 2 {
			t.Errorf("%+v, with %d sockets", c, sockets.Load())
		}
	})
}

func TestABusyRestartedNodeGetsNoSpareSocket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sockets atomic.Int32
		n, events := newScripted(t, func(p *peer) {
			first := sockets.Add(1) == 1
			p.handshake(testDomain)
			if first {
				p.open(taken)
				return
			}
			for e, ok := p.read(); ok; e, ok = p.read() {
				time.AfterFunc(2*time.Second, func() { p.say(e.ID, message.Response, e.To, e.From, taken) })
			}
		}).stub()
		n.Connect()
		next[Opened](t, events)
		status(t, events, Disconnected)
		n.Connect()
		next[Opened](t, events)
		n.current().watchdog.expectAnswer() // as after a send
		time.Sleep(4 * time.Second)
		if sockets.Load() != 2 {
			t.Errorf("%d sockets, want one before the restart and one after", sockets.Load())
		}
	})
}

func TestABlockedReceiverDoesNotBlameTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newScripted(t, func(p *peer) {
			p.handshake(testDomain)
			p.open(taken)
			p.answerProbes(new(atomic.Bool))
		})
		n, events := node.stub()
		n.config.Sink = func(e Event) {
			if _, ok := e.(Opened); ok {
				n.Probe()
				time.Sleep(30 * time.Second)
			}
			events <- e
		}
		n.Connect()
		next[Opened](t, events)
		time.Sleep(time.Minute)
		if len(events) > 0 {
			t.Errorf("%+v", <-events)
		}
	})
}

// The TLS close alert would wait for room in a socket that nobody reads.
func TestClosingADeadTLSSocketDoesNotWait(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	server.Close()
	synctest.Test(t, func(t *testing.T) {
		node := newScripted(t, func(p *peer) {
			p.handshake(testDomain)
			<-p.over
		})
		near, far := net.Pipe()
		node.accepted <- tls.Server(far, &tls.Config{Certificates: server.TLS.Certificates})
		s := &Socket{wire: newWire(near)}
		transport := &http.Transport{
			DialContext:     func(context.Context, string, string) (net.Conn, error) { return s.wire, nil },
			TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		}
		options := &websocket.DialOptions{HTTPClient: &http.Client{Transport: transport}}
		var err error
		if s.conn, _, err = websocket.Dial(t.Context(), "wss://node/ws", options); err != nil {
			t.Fatal(err)
		}
		if err := s.handshake(t.Context()); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		if s.Close(); time.Since(began) > 0 {
			t.Errorf("closing took %v", time.Since(began))
		}
	})
}

func TestChangesOfAddressAndClockAreNoticed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var address atomic.Value
		var changes atomic.Int32
		address.Store("192.0.2.1")
		stop := make(chan struct{})
		defer close(stop)
		go watchChanges(stop, func() string {
			if address.CompareAndSwap("asleep", "192.0.2.2") {
				time.Sleep(time.Minute)
			}
			return address.Load().(string)
		}, func() { changes.Add(1) })
		for want, value := range []string{"192.0.2.1", "192.0.2.2", "asleep"} {
			address.Store(value)
			time.Sleep(10*time.Minute + time.Second)
			if got := int(changes.Load()); got != want {
				t.Errorf("%s: %d changes, want %d", value, got, want)
			}
		}
	})
}
