package p2p

import (
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/stubs"
)

// sctpQueue reads as SCTP does: a message stays queued until a buffer has room for it. A real peer of this package
// refuses to send an oversized message.
type sctpQueue struct {
	detached
	messages [][]byte
	reads    int
}

func (q *sctpQueue) ReadDataChannel(b []byte) (int, bool, error) {
	if q.reads++; len(q.messages) == 0 || q.reads > 100 {
		return 0, false, io.EOF
	}
	if len(b) < len(q.messages[0]) {
		return 0, false, io.ErrShortBuffer
	}
	n := copy(b, q.messages[0])
	q.messages = q.messages[1:]
	return n, false, nil
}

func TestOversizedMessageIsDroppedWithOneWarning(t *testing.T) {
	for _, size := range []int{maxMessageSize + 1, 300_000, receiveBuffer} {
		var events []stubs.Event
		s := new(Endpoint).newStub(attemptOf{}, false, func(e stubs.Event) { events = append(events, e) })
		s.read(&sctpQueue{messages: [][]byte{make([]byte, size), {1, 7, 'x'}}})
		if len(events) != 2 {
			t.Fatalf("%d bytes: %d events, want a warning and the next frame", size, len(events))
		}
		if warning, _ := events[0].(stubs.Complained); !strings.Contains(warning.Text, "the limit is 65536") {
			t.Errorf("%d bytes: %v", size, events[0])
		}
		if !reflect.DeepEqual(events[1], stubs.Frame{Head: []byte{1, 7}, Payload: []byte("x")}) {
			t.Errorf("%d bytes: %v", size, events[1])
		}
	}
}
