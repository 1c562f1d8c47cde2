package upload

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/runtime/frame"
)

func TestLargeSendersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const chunkSize = 16_000
		var gate Gate
		var first, second, small Meter
		b, start := budget.New(8<<20), time.Now()
		expect := func(want bool, m *Meter, number uint64, flags frame.ChunkFlags) {
			t.Helper()
			h := frame.Header{Tag: 1, First: number + 1, Chunks: []frame.Chunk{{Flags: flags, Length: chunkSize}}}
			head, err := h.Append(nil)
			if err != nil {
				t.Fatal(err)
			}
			if got := gate.Admit(b, m, append(head, make([]byte, chunkSize)...)); got != want {
				t.Fatalf("chunk %d admitted: %t", number, got)
			}
		}
		for n := range uint64(10) {
			expect(true, &second, n, 0)
		}
		for n := range uint64(80) {
			expect(true, &first, n, 0)
		}
		expect(true, &second, 9, 0)
		expect(true, &small, 0, 0)
		expect(true, &small, 1, frame.End)
		for n := range uint64(60) { // waits once, and then takes the turn from the stalled sender
			expect(true, &second, 10+n, 0)
		}
		if waited := time.Since(start); waited != maxDelay {
			t.Errorf("waited %v, want %v", waited, maxDelay)
		}
		expect(false, &first, 80, 0)
		expect(true, &second, 70, frame.End)
		expect(false, &first, 81, 0)
		expect(true, &first, 80, 0)
		if gate.Release(b, &first); b.Used() != 0 {
			t.Errorf("%d bytes are still charged", b.Used())
		}
	})
}

func TestASmallMessageOnAnotherLaneLeavesAnUploadCharged(t *testing.T) {
	var gate Gate
	var m Meter
	b := budget.New(8 << 20)
	for tag, flags := range []frame.ChunkFlags{frame.Begin, frame.Begin | frame.End} {
		h := frame.Header{Tag: uint32(tag + 1), First: 1, Chunks: []frame.Chunk{{Flags: flags, Length: 100}}}
		head, err := h.Append(nil)
		if err != nil {
			t.Fatal(err)
		}
		gate.Admit(b, &m, append(head, make([]byte, 100)...))
	}
	if b.Used() != 100 {
		t.Errorf("%d bytes are charged, want 100", b.Used())
	}
}
