package apidriver

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/hyroute/hyroute/host"
)

const blockSize = 256 << 10

// receiveStream copies a stream to w. A long one must continue a partial file, whose first block is right and whose
// tail is not. That relies on the scenarios' content: the stream's name and a dot, repeated.
func receiveStream(w io.Writer, s *host.IncomingStream) error {
	if s.Size <= blockSize {
		_, err := io.Copy(w, s)
		return err
	}
	dir, err := os.MkdirTemp("", "hyroute-driver")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	block := bytes.Repeat([]byte(s.Name+"."), blockSize)[:blockSize]
	first := sha256.Sum256(block)
	key := sha256.Sum256(fmt.Appendf(first[:], "%d %d %s%s", s.Size, len(s.User), s.User, s.Name))
	part := filepath.Join(dir, fmt.Sprintf(".hyroute-1-%x.part", key[:16]))
	if err := os.WriteFile(part, append(block, make([]byte, s.Size-blockSize)...), 0o600); err != nil {
		return err
	}
	folder, err := host.OpenSaveFolder(dir)
	if err != nil {
		return err
	}
	defer folder.Close()
	path, _, err := folder.Save(s)
	if err != nil {
		return err
	}
	if s.Resumed != blockSize {
		return fmt.Errorf("resumed at %d, want %d", s.Resumed, blockSize)
	}
	content, err := os.ReadFile(path)
	if err == nil {
		_, err = w.Write(content)
	}
	return err
}
