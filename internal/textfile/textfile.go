package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrNUL is the error for text with a NUL byte, which is usually UTF-16 without a byte order mark.
var ErrNUL = errors.New("the text has a NUL byte; save it as UTF-8, or as UTF-16 with a byte order mark")

// Read returns the content of a file as Decode does.
func Read(name string) ([]byte, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	text, err := Decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

// normalizer also removes later byte order marks, because files such as certificate chains are made by concatenation.
var normalizer = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\ufeff", "")

// Decode returns text as UTF-8 with LF line ends. Bytes that are not valid UTF-8 stay as they are.
func Decode(data []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), data)
	if bytes.IndexByte(text, 0) >= 0 {
		return nil, ErrNUL
	}
	return []byte(normalizer.Replace(string(text))), err
}

// NewReader converts input that begins with a byte order mark to UTF-8. It waits for the first byte.
func NewReader(r io.Reader) io.Reader {
	in := bufio.NewReader(r)
	// BOMOverride waits for three bytes, and would hold back a short first line from a terminal or a pipe.
	if first, err := in.Peek(1); err == io.EOF {
		return strings.NewReader("")
	} else if err == nil && first[0] < utf8.RuneSelf {
		return in
	}
	return transform.NewReader(in, unicode.BOMOverride(transform.Nop))
}

// FirstLine returns the decoded first line without its line ending. It does not wait for EOF, so it can read from a
// terminal.
func FirstLine(r io.Reader) (string, error) {
	data, err := bufio.NewReader(NewReader(r)).ReadBytes('\n')
	if err != nil && err != io.EOF {
		return "", err
	}
	text, err := Decode(data)
	line, _, _ := strings.Cut(string(text), "\n")
	return line, err
}
