package host

import (
	"testing"
	"testing/synctest"
	"time"
)

type nothing struct{}

func (nothing) apply(*loop) {}

// resting is an inbox whose loop nobody owns, with nothing on its way.
func resting(t *testing.T) *inbox {
	b := newInbox()
	t.Cleanup(func() { b.close() })
	if !b.release(false) {
		t.Fatal("an empty inbox is not given back")
	}
	return b
}

func TestOwnersOfTheLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := resting(t)
		if own, ok := b.putOrRun(nothing{}); !own || !ok {
			t.Error("who posts a lone message does not run the loop")
		}
		if own := b.putReceived(nothing{}, 1); own {
			t.Error("two own the loop")
		}
		if b.claim() || b.release(false) {
			t.Error("a loop with something to do is not its owner's")
		}
		if got := b.take(nil); len(got) != 2 {
			t.Errorf("%d inputs of 2", len(got))
		}
		if !b.release(false) {
			t.Error("a loop with nothing to do is not given back")
		}
		// This one comes right behind, and answers.
		if own, _ := b.putOrRun(nothing{}); !own {
			t.Error("who posts when nothing is on its way does not run the loop")
		}
		b.take(nil)
		b.release(true)
		// And this one behind that.
		if own, _ := b.putOrRun(nothing{}); own {
			t.Error("who posts one of a stream runs the loop")
		}
		<-b.wake // to the loop's goroutine
		b.take(nil)
		b.release(true)
		time.Sleep(minIdle + 1)
		if own, _ := b.putOrRun(nothing{}); !own {
			t.Error("who posts long after the others does not run the loop")
		}
	})
}

func TestLateInputsWaitForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := resting(t)
		b.owned = true
		b.putDeferred(nothing{})
		if !b.release(false) {
			t.Error("what came late keeps its owner")
		}
		if !b.claim() {
			t.Error("who has time for what came late can not run the loop")
		}
		b.take(nil)
		b.owned = true
		b.putDeferred(nothing{})
		if b.claim() || b.release(false) {
			t.Error("what came late and is asked for does not keep the loop's owner")
		}
		b.take(nil)
		b.release(false)
		b.putDeferred(nothing{})
		start := time.Now()
		<-b.wake // nobody came
		wantElapsed(t, start, maxDeferral)
		if got := b.take(nil); len(got) != 1 {
			t.Errorf("%d inputs of 1", len(got))
		}
		b.release(false)
		for range maxDeferred {
			b.putDeferred(nothing{})
		}
		if !b.owned {
			t.Error("many late inputs wake nobody")
		}
	})
}

func TestAloneLoopIsRunByItsGoroutineOnly(t *testing.T) {
	b := resting(t)
	b.ownGoroutineOnly = true
	for _, put := range []func() bool{
		func() bool { own, _ := b.putOrRun(nothing{}); return own },
		func() bool { return b.putReceived(nothing{}, 1) },
		func() bool { b.putDeferred(nothing{}); return b.claim() },
	} {
		if put() {
			t.Error("another one owns the loop")
		}
		<-b.wake
		b.take(nil)
		b.release(false)
	}
}
