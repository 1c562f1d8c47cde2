package writer

import (
	"bytes"
	"net"
	"slices"
	"strings"
	"testing"
	"time"
)

// recorder is a connection of messages that notes whether it got a body without a copy.
type recorder struct {
	net.Conn
	body     []byte
	inPlace  int
	messages []string
}

func (r *recorder) Close() error { return nil }

func (r *recorder) WriteEach(b []byte, ends []int, _ time.Duration) error {
	start := 0
	for _, end := range ends {
		r.messages, start = append(r.messages, string(b[start:end])), end
	}
	return nil
}

func (r *recorder) WriteMessage(parts [][]byte, _ time.Duration) error {
	if &parts[1][0] == &r.body[0] {
		r.inPlace++
	}
	r.messages = append(r.messages, string(bytes.Join(parts, nil)))
	return nil
}

func TestLargeBodiesAreNotCopied(t *testing.T) {
	large := strings.Repeat("x", batchSize+1)
	conn := &recorder{body: []byte(large)}
	var w *Writer[[]byte]
	encode := func(b, body []byte) []byte { return append(w.Append(append(b, '<'), body), '>') }
	w = New(conn, time.Minute, 10, encode, func([][]byte) {})
	w.End([]byte("a"), conn.body, conn.body, []byte("b"))
	w.Close()
	want := []string{"<a>", "<" + large + ">", "<" + large + ">", "<b>"}
	if !slices.Equal(conn.messages, want) || conn.inPlace != 2 {
		t.Errorf("got %.10q, %d of them in place", conn.messages, conn.inPlace)
	}
}
