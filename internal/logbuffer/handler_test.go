package logbuffer

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// logAndChange logs values of each kind, and then changes them.
func logAndChange(logger *slog.Logger) {
	list := []string{"a", "b"}
	counts := map[string]int{"a": 1}
	text := &strings.Builder{}
	text.WriteString("before")
	logger.Warn("first")
	logger.Debug("below the level")
	logger.With("node", 1).WithGroup("client").Warn("second", "list", list, "counts", counts, "text", text, "none", nil,
		slog.Group("inner", "list", list), "error", errors.New("cause"), "remote", &net.TCPAddr{Port: 1})
	list[0] = "changed"
	counts["a"]++
	text.WriteString(" and after")
}

func TestDelayedRecordsEqualDirectOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var want strings.Builder
		logAndChange(slog.New(slog.NewTextHandler(&want, nil)))
		in, out := io.Pipe()
		var b Buffer
		logAndChange(b.Logger(slog.New(slog.NewTextHandler(out, nil))))
		go func() {
			b.Flush(time.Second)
			out.Close()
		}()
		if got, _ := io.ReadAll(in); string(got) != want.String() {
			t.Errorf("got\n%swant\n%s", got, &want)
		}
	})
}

func TestLargeRecordsCountByTheirSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, out := io.Pipe()
		defer in.Close()
		var b Buffer
		logger := b.Logger(slog.New(slog.NewTextHandler(out, nil)))
		for range 5 {
			logger.Warn("large", "error", errors.New(strings.Repeat("x", capacity/2)))
			synctest.Wait()
		}
		if b.Dropped() != 3 { // one is being written, and one waits
			t.Errorf("dropped %d records", b.Dropped())
		}
	})
}

func TestOfFindsTheBuffer(t *testing.T) {
	var b Buffer
	plain := slog.New(slog.DiscardHandler)
	if Of(plain) != nil || Of(b.Logger(plain).With("node", 1)) != &b {
		t.Error("Of names the wrong buffer")
	}
}
