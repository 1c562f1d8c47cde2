package host

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A blocked call is checked every 100 ms, so its probes leave at 300 ms, 800 ms, 1300 ms and so on.
const (
	firstProbe    = 300 * time.Millisecond
	breakingProbe = 1300 * time.Millisecond // the first one after breakAfter
)

// readers are the ways to take messages.
var readers = map[string]func(context.Context, *Runtime, Listener){
	"Listen": func(_ context.Context, r *Runtime, listener Listener) { r.Listen(listener) },
	"Receive": func(ctx context.Context, r *Runtime, listener Listener) {
		for m, err := r.Receive(ctx); err == nil; m, err = r.Receive(ctx) {
			listener(m)
		}
	},
}

// ring has size listeners each make a call to the next one at the same time. It returns the results, and a channel
// that gets a value as each of those messages arrives.
func ring(t *testing.T, size int, reader string, call func(i int, r *Runtime, to string) error) ([]error, chan bool) {
	n, ctx := startMemoryNode(t), testContext(t)
	results, arrived := make(chan error, size), make(chan bool, size)
	var busy sync.WaitGroup
	busy.Add(size)
	for i := range size {
		r := n.ready(t, Options{Name: fmt.Sprint("r", i)})
		go readers[reader](ctx, r, func(m *Message) {
			if m.Text() == "start" {
				busy.Done()
				busy.Wait()
				results <- call(i, r, fmt.Sprint("hyperty://a.example/r", (i+1)%size))
			} else if arrived <- true; m.WantsReply() {
				m.Reply("ok")
			}
		})
		r.Post(Draft{To: r.Address(), Value: "start"})
	}
	var all []error
	for range size {
		all = append(all, next(t, results))
	}
	return all, arrived
}

func TestWaitCycles(t *testing.T) {
	for _, test := range []struct {
		size, requests int
		reader         string
		ends           time.Duration
	}{
		{1, 0, "Listen", 0}, // a send to the sender of the handled message needs no probe
		{2, 0, "Receive", firstProbe}, {3, 0, "Listen", firstProbe}, {3, 2, "Listen", firstProbe},
		{1, 1, "Receive", breakingProbe}, {2, 2, "Listen", breakingProbe}, {4, 4, "Listen", breakingProbe},
	} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				results, arrived := ring(t, test.size, test.reader, func(i int, r *Runtime, to string) error {
					if i >= test.requests {
						return r.Send(t.Context(), to, "x")
					}
					_, err := r.Ask(t.Context(), Draft{To: to, Value: "x", AnswerWithin: time.Hour})
					return err
				})
				failures := 0
				for _, err := range results {
					if next(t, arrived); err != nil {
						failures++
						wantError(t, err, Deadlock, "hyperty://a.example/r0 -> ")
					}
				}
				if want := test.requests / test.size; failures != want {
					t.Errorf("%d calls failed, want %d: %v", failures, want, results)
				}
				wantElapsedWithAck(t, start, test.ends)
			})
		})
	}
}

func TestRequestBackToAWaitingListenerFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := startMemoryNode(t), testContext(t)
		a, b := n.ready(t, Options{}), n.ready(t, Options{})
		outer, inner := make(chan error, 1), make(chan error, 1)
		a.Listen(func(m *Message) {
			if m.Text() == "start" {
				_, err := a.Request(ctx, b.Address(), "outer")
				outer <- err
			}
		})
		b.Listen(func(m *Message) {
			_, err := b.Request(ctx, m.From, "inner")
			inner <- err
			m.Reply("done")
		})
		start := time.Now()
		check(t, a.Send(ctx, a.Address(), "start"))
		wantError(t, next(t, inner), Deadlock, a.Address(), b.Address())
		check(t, next(t, outer))
		wantElapsedWithAck(t, start, breakingProbe)
	})
}

// The listeners are merely slow, and do not wait for the requests that they started.
func TestOverlappingRequestsAreNoDeadlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		results := make(chan error, 2)
		ring(t, 2, "Listen", func(_ int, r *Runtime, to string) error {
			go func() {
				_, err := r.Request(t.Context(), to, "x")
				results <- err
			}()
			time.Sleep(defaultAnswerTimeout - time.Millisecond)
			return nil
		})
		check(t, next(t, results))
		check(t, next(t, results))
	})
}

func TestSendCycleThroughChildGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		results, _ := ring(t, 2, "Listen", func(_ int, r *Runtime, to string) error {
			done := make(chan error)
			go func() { done <- r.Send(t.Context(), to, "x") }()
			return <-done
		})
		check(t, results[0])
		check(t, results[1])
		wantElapsedWithAck(t, start, breakingProbe)
	})
}
