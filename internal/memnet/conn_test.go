package memnet

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestConnDeliversAllThatWasWrittenBeforeClose(t *testing.T) {
	a, b := Pipe()
	want, random := make([]byte, 5*defaultBufferSize), rand.NewChaCha8([32]byte{})
	random.Read(want)
	go func() {
		defer a.Close()
		for rest := want; len(rest) > 0; {
			part := rest[:min(len(rest), int(random.Uint64()%(2*defaultBufferSize)))]
			if _, err := a.Write(part[a.TryWrite(part):]); err != nil {
				t.Error(err)
			}
			rest = rest[len(part):]
		}
	}()
	if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d bytes of %d, or other ones: %v", len(got), len(want), err)
	}
}

func TestConnEndsItsWaits(t *testing.T) {
	for name, c := range map[string]struct {
		end         func(own, other *Conn)
		read, write error
	}{
		"deadline": {
			func(own, _ *Conn) { own.SetDeadline(time.Now().Add(time.Hour)) },
			os.ErrDeadlineExceeded, os.ErrDeadlineExceeded,
		},
		"closed here":  {func(own, _ *Conn) { own.Close() }, io.ErrClosedPipe, io.ErrClosedPipe},
		"closed there": {func(_, other *Conn) { other.Close() }, io.EOF, io.ErrClosedPipe},
	} {
		synctest.Test(t, func(t *testing.T) {
			own, other := Pipe()
			written := make(chan error)
			go func() {
				_, err := own.Write(make([]byte, defaultBufferSize+1))
				written <- err
			}()
			time.AfterFunc(time.Second, func() { c.end(own, other) })
			_, read := own.Read(make([]byte, 1))
			if write := <-written; !errors.Is(read, c.read) || !errors.Is(write, c.write) || own.TryWrite([]byte{0}) > 0 {
				t.Errorf("%s: read: %v; write: %v", name, read, write)
			}
		})
	}
}
