package streams

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestSmallPiecesAreJoinedOnlyWhileTheyMustWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := make(chan string)
		c := coalescer{send: func(b []byte) { sent <- string(b) }}
		c.write([]byte("alone"))
		synctest.Wait()
		large := strings.Repeat("L", MaxBody/2)
		var written atomic.Int64
		go func() {
			for range MaxBody + 1 {
				c.write([]byte("s"))
				written.Add(1)
			}
			c.write([]byte(large))
		}()
		synctest.Wait()
		if written.Load() != MaxBody {
			t.Errorf("%d bytes are waiting, want %d", written.Load(), MaxBody)
		}
		for _, want := range []string{"alone", strings.Repeat("s", MaxBody), "s", large} {
			if got := <-sent; got != want {
				t.Fatalf("sent %.5q of %d bytes, want %.5q of %d", got, len(got), want, len(want))
			}
		}
	})
}
