package stomp

import (
	"errors"
	"io"
	"runtime"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/stompheader"
)

// What a frame only says of its length takes no memory.
func TestBodiesTakeMemoryAsTheyCome(t *testing.T) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := NewReader(strings.NewReader("SEND\ncontent-length:16000000\n\nx"), Limits{Headers: 1, Line: 100, Body: 16 << 20}).Read()
	runtime.ReadMemStats(&after)
	if took := after.TotalAlloc - before.TotalAlloc; took > 1<<20 || !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("one byte took %d: %v", took, err)
	}
	body := strings.Repeat("0123456789", 100_000)
	f, err := NewReader(strings.NewReader("SEND\ncontent-length:1000000\n\n"+body+"\x00"), Limits{Headers: 1, Line: 100, Body: 16 << 20}).Read()
	if err != nil || string(f.Body) != body {
		t.Errorf("a million bytes: %v", err)
	}
}

// An error says what is wrong, and where.
func TestErrorsNameWhatIsWrong(t *testing.T) {
	for frame, part := range map[string]string{"JUMP\n\n\x00": "JUMP", "SEND\nnonsense\n\n\x00": "nonsense", "SEND\nname:a\\t\n\n\x00": "name", "SEND\ncontent-length:many\n\n\x00": "many"} {
		r := NewReader(strings.NewReader(frame), Limits{Headers: 9, Line: 100, Body: 100})
		r.Version = stompheader.V12
		if _, err := r.Read(); err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("%q: %v", frame, err)
		}
	}
}
