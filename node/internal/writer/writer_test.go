package writer

import (
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func text(b []byte, item string) []byte { return append(b, item...) }

func nothing([]string) {}

// Who takes something now and then is slow and not gone, however large an item is; who takes nothing is given up.
func TestSlowAndGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		w := New(ours, 30*time.Second, 10, text, nothing)
		large := string(make([]byte, 1<<20))
		w.Put(large)
		for range len(large) / batchSize {
			time.Sleep(20 * time.Second)
			if _, err := io.ReadFull(theirs, make([]byte, batchSize)); err != nil {
				t.Fatal(err)
			}
		}
		w.Put("gone")
		<-w.Done()
		if left := w.Left(); len(left) != 1 || left[0] != "gone" {
			t.Errorf("%d items are left", len(left))
		}
	})
}

// Behind the end nothing is written: it is left.
func TestEnd(t *testing.T) {
	ours, theirs := net.Pipe()
	w := New(ours, time.Minute, 10, text, nothing)
	w.Put("first ")
	w.End("last")
	w.Put("late")
	got, err := io.ReadAll(theirs)
	if err != nil || string(got) != "first last" {
		t.Errorf("%q, %v", got, err)
	}
	w.Close()
	if left := w.Left(); len(left) != 1 || left[0] != "late" {
		t.Errorf("left are %q", left)
	}
}

// framed remembers what it was given.
type framed struct {
	net.Conn
	items []string
}

func (f *framed) WriteEach(b []byte, ends []int, _ time.Duration) error {
	start := 0
	for _, end := range ends {
		f.items = append(f.items, string(b[start:end]))
		start = end
	}
	return nil
}

// A connection of messages hears where each item ends.
func TestFramed(t *testing.T) {
	ours, _ := net.Pipe()
	f := &framed{Conn: ours}
	w := New(f, time.Minute, 10, text, nothing)
	all := []string{"one", "", "two", string(make([]byte, 2*batchSize)), "three"}
	for _, item := range all {
		w.Put(item)
	}
	w.Close()
	if got := slices.DeleteFunc(f.items, func(s string) bool { return s == "" }); !slices.Equal(got, append(all[:1:1], all[2:]...)) {
		t.Errorf("%.9q came", got)
	}
}

func TestAnIdleWriterHasNoGoroutineAndLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		w := New(ours, time.Minute, 10, text, nothing)
		go func() {
			defer w.End("last")
			for i := range 300 {
				w.Put("item ")
				time.Sleep(time.Duration(i%3) * runTime) // also just when the goroutine leaves
			}
			w.mu.Lock()
			defer w.mu.Unlock()
			if w.running {
				t.Error("the goroutine still runs")
			}
		}()
		got, err := io.ReadAll(theirs)
		if err != nil || string(got) != strings.Repeat("item ", 300)+"last" {
			t.Errorf("%q, %v", got, err)
		}
	})
}
