package host

import (
	"fmt"
	"io"
	"strings"

	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/wire"
)

// trace writes the core's events and effects to Options.Trace, in the scenario format. A nil trace writes nothing.
type trace struct {
	to  io.Writer
	buf []byte
	err error // the first write error, after which nothing more is written
}

// newTrace starts a trace, or returns nil if to is nil. A nil config means that the core was restored from a store.
func newTrace(to io.Writer, c *engine.Config, effects []engine.Effect) *trace {
	if to == nil {
		return nil
	}
	t := &trace{to: to}
	t.buf = append(t.buf, "# Events and effects of a hyroute runtime.\n\n"...)
	if c == nil {
		t.buf = append(t.buf, "# This run resumed from a store, so the trace cannot be replayed.\n"...)
		return t
	}
	t.buf = wire.AppendOpen(t.buf, *c)
	t.writeEffects(effects)
	return t
}

// addEvents buffers the events of a step. They are written by writeEffects or trapped.
func (t *trace) addEvents(now engine.Instant, events []engine.Event) {
	if t != nil {
		t.buf = wire.AppendFrame(append(t.buf[:0], '\n'), now, events...)
	}
}

// writeEffects writes the buffered events, followed by the step's effects.
func (t *trace) writeEffects(effects []engine.Effect) {
	if t == nil {
		return
	}
	if len(t.buf) > 0 && t.buf[len(t.buf)-1] != '\n' {
		t.buf = append(t.buf, '\n')
	}
	t.buf = wire.AppendEffects(append(t.buf, "----\n"...), effects)
	t.flush()
}

// trapped writes the buffered events as comment lines. The core trapped on them, so a replay must skip them.
func (t *trace) trapped(err error) {
	if t == nil {
		return
	}
	text := fmt.Sprintf("left out, for %v\n%s", err, t.buf)
	t.buf = append(t.buf[:0], '\n')
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" {
			t.buf = append(append(append(t.buf, "# "...), line...), '\n')
		}
	}
	t.flush()
}

func (t *trace) flush() {
	if t.err == nil {
		_, t.err = t.to.Write(t.buf)
	}
	t.buf = t.buf[:0]
}

// end writes the blank line that ends the last step.
func (t *trace) end() {
	if t != nil {
		t.buf = append(t.buf[:0], '\n')
		t.flush()
	}
}
