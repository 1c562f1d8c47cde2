package host

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host/internal/streams"
)

func streamPair(t *testing.T, handler StreamHandler) (a, b *Runtime) {
	return startNode(t).streamPair(t, handler)
}

func (n *testNode) streamPair(t *testing.T, handler StreamHandler) (a, b *Runtime) {
	a = n.ready(t, Options{})
	b = n.ready(t, Options{Listener: func(m *Message) { t.Errorf("the listener got %q", m.Text()) }})
	b.HandleStreams(handler)
	return a, b
}

func endlessBytes() io.Reader { return rand.NewChaCha8([32]byte{}) }

func wantInterrupted(t *testing.T, err error, reason string) {
	t.Helper()
	if !errors.Is(err, &Error{Code: Interrupted, Reason: reason}) {
		t.Fatalf("got %v, want the reason %s", err, reason)
	}
}

// discardStreams reads each stream, and reports how that ended.
func discardStreams(outcomes chan error) StreamHandler {
	return func(s *IncomingStream) error {
		_, err := io.Copy(io.Discard, s)
		outcomes <- err
		return err
	}
}

func TestStreamsArriveWholeSideBySide(t *testing.T) {
	content, _ := io.ReadAll(io.LimitReader(endlessBytes(), streams.FirstWindow+1))
	a, b := streamPair(t, func(s *IncomingStream) error {
		var read int64
		s.Progress = func(bytes, _ int64) { read = bytes }
		got, err := io.ReadAll(s)
		if !bytes.Equal(got, content[:s.Size]) || read != s.Size || s.Name != "n" || string(s.Metadata) != `"m"` {
			t.Errorf("got %d of %d bytes, progress %d, %q, %s", len(got), s.Size, read, s.Name, s.Metadata)
		}
		return err
	})
	var sending sync.WaitGroup
	for _, from := range []*Runtime{a, b} {
		for _, size := range []int64{0, 1, 300, streams.MaxBody, streams.FirstWindow, streams.FirstWindow + 1} {
			sending.Go(func() {
				var steps []int64
				o := StreamOptions{Name: "n", Metadata: "m", Progress: func(n, _ int64) { steps = append(steps, n) }}
				var source io.Reader = bytes.NewReader(content[:size])
				if size == 300 {
					source, o.Size = iotest.DataErrReader(iotest.OneByteReader(source)), size
				}
				n, err := from.SendStream(testContext(t), b.Address(), source, o)
				if err != nil || n != size || steps[0] != 0 || steps[len(steps)-1] != size || !slices.IsSorted(steps) {
					t.Errorf("sent %d of %d bytes with progress %v: %v", n, size, steps, err)
				}
			})
		}
	}
	sending.Wait()
}

func TestStreamHandlerDecidesTheOutcome(t *testing.T) {
	a, b := streamPair(t, nil)
	reading := func(n int, result error) StreamHandler {
		return func(s *IncomingStream) error {
			_, err := io.ReadFull(s, make([]byte, n))
			return errors.Join(err, result)
		}
	}
	send := func(handler StreamHandler) error {
		b.HandleStreams(handler)
		_, err := a.SendStream(testContext(t), b.Address(), strings.NewReader("hello"), StreamOptions{})
		return err
	}
	wantError(t, send(nil), NoListener, "does not accept streams")
	wantError(t, send(reading(0, nil)), Declined)
	wantError(t, send(reading(0, errors.New("too large"))), Declined, "too large")
	wantError(t, send(reading(4, nil)), Interrupted, "stopped reading")
	wantError(t, send(reading(5, errors.New("disk full"))), Interrupted, "disk full")
	wantInterrupted(t, send(func(s *IncomingStream) error { s.Cancel(); return nil }), "cancelled")
	check(t, send(reading(5, nil)))
}

func TestStreamFromABadSourceFailsAtBothEnds(t *testing.T) {
	outcomes := make(chan error, 1)
	a, b := streamPair(t, discardStreams(outcomes))
	for size, reason := range map[int64]string{4: "size-mismatch", 6: "size-mismatch", -1: "source-failed"} {
		var source io.Reader = strings.NewReader("hello")
		if size < 0 {
			source = io.MultiReader(source, iotest.ErrReader(io.ErrUnexpectedEOF))
		}
		_, err := a.SendStream(testContext(t), b.Address(), source, StreamOptions{Size: size})
		wantInterrupted(t, err, reason)
		wantInterrupted(t, next(t, outcomes), reason)
	}
}

func TestStreamFromAUsedUpSourceIsRefused(t *testing.T) {
	a, b := streamPair(t, discardStreams(make(chan error, 8)))
	path := filepath.Join(t.TempDir(), "notes")
	check(t, os.WriteFile(path, []byte("text"), 0o600))
	file, err := os.Open(path)
	check(t, err)
	defer file.Close()
	send := func(source io.Reader, want int64) {
		t.Helper()
		if n, err := a.SendStream(testContext(t), b.Address(), source, StreamOptions{}); n != want || err != nil {
			t.Errorf("sent %d of %d bytes of a %T: %v", n, want, source, err)
		}
	}
	for _, source := range []io.ReadSeeker{file, strings.NewReader("text"), bytes.NewReader([]byte("text"))} {
		send(source, 4)
		_, err = a.SendStream(testContext(t), b.Address(), source, StreamOptions{})
		wantError(t, err, UnsupportedPayload, "already read")
		_, err = source.Seek(1, io.SeekStart)
		check(t, err)
		send(source, 3)
	}
	send(strings.NewReader(""), 0)
}

func TestStreamCutOffIsAnError(t *testing.T) {
	for name, reason := range map[string]string{"cancel": "cancelled", "close": "peer-lost"} {
		t.Run(name, func(t *testing.T) {
			outcomes := make(chan error, 1)
			a, b := streamPair(t, discardStreams(outcomes))
			idle, _ := io.Pipe()
			defer idle.Close()
			ctx, cancel := context.WithCancel(testContext(t))
			defer cancel()
			cut := func(int64, int64) {
				if name == "cancel" {
					cancel()
				} else {
					a.Close()
				}
			}
			if _, err := a.SendStream(ctx, b.Address(), idle, StreamOptions{Progress: cut}); err == nil {
				t.Error("the sender succeeded")
			}
			wantInterrupted(t, next(t, outcomes), reason)
		})
	}
}

func TestStreamStopsAtTheCreditAndHoldsUpNoOther(t *testing.T) {
	a, b := streamPair(t, func(s *IncomingStream) error {
		_, err := s.Read(make([]byte, 1))
		if s.Size < 0 {
			<-s.Context().Done()
		}
		return err
	})
	ctx, cancel := context.WithCancel(testContext(t))
	defer cancel()
	n, err := a.SendStream(ctx, b.Address(), endlessBytes(), StreamOptions{Progress: func(bytes, _ int64) {
		if bytes >= streams.FirstWindow {
			_, err := a.SendStream(ctx, b.Address(), strings.NewReader("x"), StreamOptions{})
			check(t, err)
			cancel()
		}
	}})
	if wantError(t, err, Cancelled); n != streams.FirstWindow {
		t.Errorf("%d bytes arrived", n)
	}
}

// The sender can count its streams only per address, so with several addresses the receiver must turn some away.
func TestStreamsWaitForTheirTurn(t *testing.T) {
	t.Parallel()
	const count = streams.MaxPerSender + 150
	for _, addresses := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			var open atomic.Int64
			full := make(chan struct{})
			filled := sync.OnceFunc(func() { close(full) })
			a, b := startMemoryNode(t).streamPair(t, func(s *IncomingStream) error {
				defer open.Add(-1)
				if n := open.Add(1); n > streams.MaxPerSender {
					t.Errorf("%d streams are open", n)
				} else if n == streams.MaxPerSender {
					filled()
				}
				<-full
				time.Sleep(time.Second) // ends only when every other offer has arrived, or waits at its sender
				_, err := io.ReadAll(s)
				return err
			})
			bases := []string{a.Address(), a.URL(), "second-name"}
			second, err := b.Register(b.Address()+"/second", nil)
			check(t, err)
			targets := []string{b.Address(), second.Address(), b.Address()}
			// Together the offers are larger than a session's queue.
			ctx, outcomes, metadata := testContext(t), make(chan error, count), strings.Repeat("m", 20_000)
			for i := range count {
				from, err := a.Register(bases[i%addresses]+"/"+strconv.Itoa(i), nil)
				check(t, err)
				o := StreamOptions{From: from.Address(), Metadata: metadata}
				go func() {
					_, err := a.SendStream(ctx, targets[i%addresses], strings.NewReader("x"), o)
					outcomes <- err
				}()
			}
			for range count {
				check(t, next(t, outcomes))
			}
		})
	}
}

func TestStreamOptionsAreChecked(t *testing.T) {
	a, b := streamPair(t, nil)
	for want, o := range map[Code]StreamOptions{
		BadOption: {Timeout: 2 * time.Hour}, TooBig: {Name: strings.Repeat("n", streams.MaxBody)},
		UnsupportedPayload: {Metadata: func() {}}, UnknownSender: {From: "hyperty://" + testDomain + "/other"},
	} {
		_, err := a.SendStream(testContext(t), b.Address(), endlessBytes(), o)
		wantError(t, err, want)
	}
}

// The limit is for what the caller gives, whatever the source.
func TestTheLongestNameFitsAResumableStream(t *testing.T) {
	a, b := streamPair(t, discardStreams(make(chan error, 2)))
	content := make([]byte, streams.BlockSize+1)
	longest := streams.MaxBody - len(fmt.Appendf(nil, `{"name":"","size":%d,"timeout":30000}`, len(content)))
	send := func(length int) error {
		o := StreamOptions{Name: strings.Repeat("n", length)}
		_, err := a.SendStream(testContext(t), b.Address(), bytes.NewReader(content), o)
		return err
	}
	check(t, send(longest))
	wantError(t, send(longest+1), TooBig)
}
