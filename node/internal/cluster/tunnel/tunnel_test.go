package tunnel

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"weak"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn/natstest"
	"github.com/hyroute/hyroute/node/internal/writer"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

type fixture struct {
	*Link
	t        *testing.T
	accepted chan net.Conn
}

func start(t *testing.T, ownerTimeout time.Duration) fixture {
	s := natstest.Single(t)
	f, owner := fixture{t: t, accepted: make(chan net.Conn, 1)}, s.Connect("localhost")
	must(0, Listen(t.Context(), owner, "owner", ownerTimeout, func(_ string, c net.Conn) { f.accepted <- c }))
	must(0, owner.NATS.FlushTimeout(timeouts.Long))
	f.Link = must(Dial(t.Context(), s.Connect("localhost"), "owner", time.Hour))
	return f
}

// pipe connects a client that buffers nothing.
func (f fixture) pipe() (client, owner net.Conn) {
	client, socket := net.Pipe()
	f.t.Cleanup(func() { client.Close() })
	go f.Forward("test", socket, nil)
	return client, <-f.accepted
}

func TestEchoAfterHalfClose(t *testing.T) {
	f, listener := start(t, time.Hour), must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	client := must(net.Dial("tcp", listener.Addr().String())).(*net.TCPConn)
	defer client.Close()
	go f.Forward("test", must(listener.Accept()), nil)
	owner := <-f.accepted
	if got, want := owner.RemoteAddr().String(), client.LocalAddr().String(); got != want {
		t.Errorf("the owner sees %s, want %s", got, want)
	}
	go func() {
		owner.Write(must(io.ReadAll(owner)))
		owner.Close()
	}()
	sent := make([]byte, 2*linkWindow+1)
	rand.NewChaCha8([32]byte{}).Read(sent)
	must(client.Write(sent))
	client.CloseWrite()
	if got := must(io.ReadAll(client)); !bytes.Equal(got, sent) {
		t.Errorf("%d bytes came back, which differ from the %d sent", len(got), len(sent))
	}
}

func TestSlowEndHoldsUpOnlyItsStream(t *testing.T) {
	f := start(t, time.Hour)
	client, owner := f.pipe()
	for _, end := range []net.Conn{client, owner} {
		end.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
		if n, err := end.Write(make([]byte, linkWindow)); n > streamWindow+maxChunk || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("wrote %d bytes that nobody reads: %v", n, err)
		}
	}
	client, owner = f.pipe()
	must(owner.Write([]byte("hello")))
	owner.Close()
	if got := must(io.ReadAll(client)); string(got) != "hello" {
		t.Errorf("got %q", got)
	}
}

func TestLostFrameEndsBothSides(t *testing.T) {
	f := start(t, time.Hour)
	client, owner := f.pipe()
	f.mu.Lock()
	f.number++
	f.mu.Unlock()
	go client.Write([]byte("after the gap"))
	for _, end := range []net.Conn{owner, client} {
		if got := must(io.ReadAll(end)); len(got) > 0 {
			t.Errorf("got %q", got)
		}
	}
}

func TestSilentNodeLosesItsConnections(t *testing.T) {
	f := start(t, 2*pingInterval)
	_, owner := f.pipe()
	f.conn.Close()
	if _, err := owner.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("got %v, want EOF", err)
	}
}

func TestAReadDeadlineDoesNotKeepAClosedConnection(t *testing.T) {
	const count = 400
	f := start(t, time.Hour)
	var pipes []weak.Pointer[byte]
	for i := range count {
		client, owner := f.pipe()
		owner.SetReadDeadline(time.Now().Add(time.Hour))
		pipes = append(pipes, weak.Make((*byte)(reflect.ValueOf(owner.(*conn).Conn).UnsafePointer())))
		if i%2 == 0 {
			client.Close()
			must(io.ReadAll(owner))
		}
		owner.Close()
	}
	// Go frees stopped timers in batches, so a few may stay.
	for deadline := time.Now().Add(timeouts.Short); len(pipes) > count/4; runtime.GC() {
		if time.Now().After(deadline) {
			t.Fatalf("%d of %d closed connections are still in memory", len(pipes), count)
		}
		pipes = slices.DeleteFunc(pipes, func(p weak.Pointer[byte]) bool { return p.Value() == nil })
	}
}

type webSocket struct {
	net.Conn
	messages []string
}

func (w *webSocket) WriteEach(b []byte, ends []int, _ time.Duration) error {
	start := 0
	for _, end := range ends {
		w.messages, start = append(w.messages, string(b[start:end])), end
	}
	return nil
}

func TestMessageBoundariesAreKept(t *testing.T) {
	f, large, memory := start(t, time.Hour), strings.Repeat("x", 3*streamWindow), budget.New(1<<30)
	go func() {
		owner := <-f.accepted
		defer owner.Close()
		owner.(writer.Framed).WriteEach([]byte("abc"), []int{1, 1, 3}, time.Hour)
		owner.(writer.Gathering).WriteMessage([][]byte{[]byte("d"), []byte(large), nil}, time.Hour)
		owner.Write([]byte("e"))
	}()
	socket := &webSocket{}
	socket.Conn, _ = net.Pipe()
	f.Forward("test", socket, memory)
	if strings.Join(socket.messages, " ") != "a bc d"+large+" e" || memory.Used() != 0 {
		t.Errorf("got %.10q, and %d bytes stay charged", socket.messages, memory.Used())
	}
}
