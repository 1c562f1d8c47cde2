package p2p

import (
	"encoding/binary"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/stubs"
)

// What was sent before Close arrives: the last frame of a runtime that goes is what tells the other side how it ended.
func TestCloseDeliversPendingFrames(t *testing.T) {
	for range 5 {
		a, b := twoSides(t, nil, nil)
		got := make(chan uint32, 1<<12)
		over := make(chan stubs.Changed, 1)
		stubA, _ := join(t, a, b, none, func(e stubs.Event) {
			switch e := e.(type) {
			case stubs.Frame:
				got <- binary.BigEndian.Uint32(e.Payload)
			case stubs.Changed:
				if e.Status > stubs.Live {
					over <- e
				}
			}
		})
		head, err := (&frame.Header{Tag: 1}).Append(nil)
		if err != nil {
			t.Fatal(err)
		}
		const count = 40
		for i := range uint32(count) {
			if err := stubA.Transmit(0, head, binary.BigEndian.AppendUint32(nil, i), make([]byte, 12000)); err != nil {
				t.Fatal(err)
			}
		}
		stubA.Close()
		<-over
		if len(got) != count {
			t.Errorf("%d of %d frames came before the end", len(got), count)
		}
		a.endpoint.Close()
		b.endpoint.Close()
	}
}

// The same where the last of it is lost on its way, and then that it is sent again.
func TestCloseRetransmitsLostFrames(t *testing.T) {
	for _, outage := range []time.Duration{500 * time.Millisecond, 2 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			n := newNetwork(t)
			defer n.router.Stop()
			a, b := twoSides(t, n.a, n.b)
			got := make(chan uint32, 1<<8)
			stubA, _ := join(t, a, b, none, func(e stubs.Event) {
				if f, ok := e.(stubs.Frame); ok {
					got <- binary.BigEndian.Uint32(f.Payload)
				}
			})
			head, err := (&frame.Header{Tag: 1}).Append(nil)
			if err != nil {
				t.Fatal(err)
			}
			n.cut.Store(true)
			const count = 40
			for i := range uint32(count) {
				if err := stubA.Transmit(0, head, binary.BigEndian.AppendUint32(nil, i), make([]byte, 1000)); err != nil {
					t.Fatal(err)
				}
			}
			stubA.Close()
			time.Sleep(outage)
			n.cut.Store(false)
			for i := range uint32(count) {
				var number uint32
				select {
				case number = <-got:
				case <-stubA.Done():
					synctest.Wait() // what has arrived may still be on its way to its listener
					select {
					case number = <-got:
					default:
						t.Fatalf("outage of %v: %d of %d frames came", outage, i, count)
					}
				}
				if number != i {
					t.Fatalf("outage of %v: frame %d has number %d", outage, i, number)
				}
			}
			// Neither end hears the other one go: an end that is told holds a lock while it waits, and locks stop virtual time.
			n.cut.Store(true)
			a.endpoint.Close()
			b.endpoint.Close()
		})
	}
}

// A peer that closes on the last frame never confirms it, because SCTP delays its acknowledgements.
func TestCloseDoesNotWaitForAPeerThatHasClosed(t *testing.T) {
	a, b := twoSides(t, nil, nil)
	defer a.endpoint.Close()
	defer b.endpoint.Close()
	got := make(chan stubs.Frame, 1)
	stubA, stubB := join(t, a, b, none, func(e stubs.Event) {
		if f, ok := e.(stubs.Frame); ok {
			got <- f
		}
	})
	head, err := (&frame.Header{Tag: 1}).Append(nil)
	if err == nil {
		err = stubA.Transmit(0, head)
	}
	if err != nil {
		t.Fatal(err)
	}
	gaveUp := time.After(realCloseTimeout)
	stubA.Close()
	<-got
	stubB.Close()
	select {
	case <-stubA.Done():
	case <-gaveUp:
		t.Error("Close waited for its timeout")
	}
}
