package inbound

import (
	"bytes"
	"io"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

func TestABufferLosesNothingAndIsGivenBackWhenIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		random := rand.NewChaCha8([32]byte{})
		source, client := io.Pipe()
		defer client.Close()
		b := NewBuffer(source)
		var sent, got bytes.Buffer
		go func() {
			for b.Await() == nil {
				_, _ = io.CopyN(&got, b, int64(min(b.Buffered(), 1000))) // the comparison shows a failure
			}
		}()
		send := func(size int) {
			data := make([]byte, size)
			_, _ = random.Read(data)
			sent.Write(data)
			_, _ = client.Write(data)
			synctest.Wait()
		}
		for range 20 {
			for range busyWaits {
				send(1 + rand.New(random).IntN(2*BufferSize))
			}
			if b.Reader == nil {
				t.Fatal("a busy client has no buffer")
			}
			time.Sleep(busyPause)
			send(2)
			if b.Reader != nil {
				t.Fatal("an idle client keeps its buffer")
			}
		}
		if !bytes.Equal(got.Bytes(), sent.Bytes()) {
			t.Error("the input has changed")
		}
	})
}
