package textfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"os"
	"slices"
	"unicode/utf16"
)

const byteOrderMark = "\ufeff"

// Read returns the content of a file as Decode does.
func Read(name string) ([]byte, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return Decode(data), nil
}

// Decode returns text as UTF-8 with LF line ends. It removes a byte order mark from the start of every line, because
// files such as certificate chains are made by concatenation. Bytes that are not valid UTF-8 stay as they are.
func Decode(data []byte) []byte {
	if order := utf16Order(data); order != nil {
		units := make([]uint16, len(data)/2)
		for i := range units {
			units[i] = order.Uint16(data[2*i:])
		}
		data = []byte(string(utf16.Decode(units)))
	}
	data = bytes.ReplaceAll(bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	text := make([]byte, 0, len(data))
	for line := range bytes.Lines(data) {
		text = append(text, bytes.TrimLeft(line, byteOrderMark)...)
	}
	return text
}

// utf16Order returns the byte order of UTF-16 text, or nil for other text. Without a byte order mark, UTF-16 is
// recognized by the zero byte of the first character, which must then be in Latin-1.
func utf16Order(data []byte) binary.ByteOrder {
	switch {
	case len(data) < 2:
	case data[0] == 0xff && data[1] == 0xfe, data[0] != 0 && data[1] == 0:
		return binary.LittleEndian
	case data[0] == 0xfe && data[1] == 0xff, data[0] == 0 && data[1] != 0:
		return binary.BigEndian
	}
	return nil
}

// FirstLine returns the decoded first line without its line ending. Unless the input is UTF-16, it does not wait for
// EOF, so it can read from a terminal.
func FirstLine(r io.Reader) (string, error) {
	in := bufio.NewReader(r)
	data, err := in.ReadBytes('\n')
	if err == nil && utf16Order(data) != nil { // in UTF-16, the byte 0x0a may be half of another character
		var rest []byte
		rest, err = io.ReadAll(in)
		data = slices.Concat(data, rest)
	}
	if err != nil && err != io.EOF {
		return "", err
	}
	line, _, _ := bytes.Cut(Decode(data), []byte("\n"))
	return string(line), nil
}
