package logbuffer

import (
	"bytes"
	"io"
)

// A Writer passes each Write on to Out as one line of its Buffer.
type Writer struct {
	Buffer
	Out io.Writer
}

// Write never waits and never fails.
func (w *Writer) Write(text []byte) (int, error) {
	kept := bytes.Clone(text)
	w.Add(len(kept), func() error {
		_, err := w.Out.Write(kept)
		return err
	})
	return len(text), nil
}
