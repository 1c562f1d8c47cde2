package netwrite

import (
	"bytes"
	"math/rand/v2"
	"net"
	"testing"
	"time"
)

// recorder keeps what is written, and the most bytes that had to meet one deadline.
type recorder struct {
	net.Conn
	data           []byte
	start, longest int
}

func (r *recorder) SetWriteDeadline(time.Time) error {
	r.start = len(r.data)
	return nil
}

func (r *recorder) Write(b []byte) (int, error) {
	r.data = append(r.data, b...)
	r.longest = max(r.longest, len(r.data)-r.start)
	return len(b), nil
}

func TestBytesKeepTheirOrderAndEachPartHasItsOwnTimeout(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	conn := new(recorder)
	w := NewBatcher(conn, time.Second)
	var want []byte
	for range 50 {
		if random.IntN(4) > 0 {
			w.Cork()
		}
		for i := range random.IntN(30) {
			b := bytes.Repeat([]byte{byte(i)}, random.IntN(1<<(10+random.IntN(8))))
			want = append(want, b...)
			if n, err := w.Put(b); n != len(b) || err != nil {
				t.Fatalf("put %d of %d bytes: %v", n, len(b), err)
			}
		}
		if err := w.Uncork(); err != nil || len(conn.data) != len(want) {
			t.Fatalf("wrote %d of %d bytes: %v", len(conn.data), len(want), err)
		}
	}
	if intact := bytes.Equal(conn.data, want); !intact || conn.longest > partSize+MaxHeader {
		t.Errorf("intact: %v; %d bytes had one timeout", intact, conn.longest)
	}
}

func TestAHeaderIsWrittenWithAFullPart(t *testing.T) {
	conn := new(recorder)
	w := NewBatcher(conn, time.Second)
	w.Cork()
	w.Hold(make([]byte, MaxHeader))
	_, err := w.Put(make([]byte, partSize))
	if err != nil || conn.longest != MaxHeader+partSize {
		t.Errorf("wrote %d bytes together: %v", conn.longest, err)
	}
}
