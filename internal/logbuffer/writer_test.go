package logbuffer

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestStalledReaderGetsTheNewestLinesInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, fitting, surplus = 1 << 10, capacity >> 10, 7
		in, out := io.Pipe()
		w := &Writer{Out: out}
		var want []string
		for i := range 1 + surplus + fitting {
			line := fmt.Sprintf("%0*d\n", size-1, i)
			want = append(want, line)
			fmt.Fprint(w, line)
			synctest.Wait()
		}
		want = slices.Delete(want, 1, 1+surplus) // the first line is being written
		began := time.Now()
		w.Flush(time.Second)
		if waited := time.Since(began); waited != time.Second || w.Dropped() != surplus {
			t.Errorf("waited %v, and dropped %d lines", waited, w.Dropped())
		}
		go func() {
			w.Flush(time.Second)
			out.Close()
		}()
		got, _ := io.ReadAll(in)
		if string(got) != strings.Join(want, "") {
			t.Errorf("got %d other lines, want %d", len(got)/size, len(want))
		}
	})
}

func TestLinesForAClosedReaderAreCounted(t *testing.T) {
	in, out := io.Pipe()
	in.Close()
	w := &Writer{Out: out}
	for range 3 {
		if _, err := fmt.Fprintln(w, "a line"); err != nil {
			t.Error(err)
		}
	}
	w.Flush(time.Minute)
	if w.Dropped() != 3 {
		t.Errorf("dropped %d lines", w.Dropped())
	}
}
