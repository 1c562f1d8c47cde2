package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
)

// textValue returns the value to publish for a text. Invalid UTF-8 becomes bytes, so that it arrives unchanged.
func textValue(text string, parseJSON bool) (any, error) {
	isUTF8 := utf8.ValidString(text)
	switch {
	case !isUTF8 && parseJSON:
		return nil, errors.New("--parse-json: the text is not valid UTF-8")
	case !isUTF8:
		return []byte(text), nil
	case !parseJSON:
		return text, nil
	}
	var value json.RawMessage
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		return nil, fmt.Errorf("--parse-json: %w", err)
	}
	return value, nil
}

// lineValues yields a value for each line. With parseJSON, it skips blank lines.
func lineValues(ctx context.Context, in io.Reader, parseJSON bool) valueSeq {
	return func(yield func(any, error) bool) {
		lines := bufio.NewScanner(&textReader{in: bufio.NewReader(in)})
		lines.Buffer(nil, maxInput)
		for number := 1; ; number++ {
			text, err := nextLine(ctx, lines)
			if err == io.EOF {
				return
			}
			if number == 1 {
				text = strings.TrimPrefix(text, "\uFEFF")
			}
			if err == nil && parseJSON && strings.TrimSpace(text) == "" {
				continue
			}
			var value any
			if err == nil {
				value, err = textValue(text, parseJSON)
			}
			if err != nil {
				yield(nil, fmt.Errorf("line %d: %w", number, err))
				return
			}
			if !yield(value, nil) {
				return
			}
		}
	}
}

// nextLine reads in a goroutine, because a read of standard input cannot be interrupted.
func nextLine(ctx context.Context, lines *bufio.Scanner) (string, error) {
	scanned := make(chan bool, 1)
	go func() { scanned <- lines.Scan() }()
	select {
	case <-ctx.Done():
		return "", ctx.Err()
	case found := <-scanned:
		switch err := lines.Err(); {
		case errors.Is(err, bufio.ErrTooLong):
			return "", fmt.Errorf("a message must be smaller than %d MiB", maxInput>>20)
		case err != nil:
			return "", err
		case !found:
			return "", io.EOF
		}
		return lines.Text(), nil
	}
}

// A textReader converts UTF-16, which Windows PowerShell writes, to UTF-8. Other input passes unchanged.
type textReader struct {
	in      *bufio.Reader
	decoded io.Reader // nil before the first read
}

func (r *textReader) Read(p []byte) (int, error) {
	if r.decoded == nil {
		r.decoded = r.in
		start, err := r.start()
		if err != nil {
			return 0, err
		}
		if order, is := utf16Order(start); is {
			r.decoded = unicode.UTF16(order, unicode.UseBOM).NewDecoder().Reader(r.in)
		}
	}
	return r.decoded.Read(p)
}

// start returns the first bytes. It waits for no more than the first line, which someone may be typing.
func (r *textReader) start() ([]byte, error) {
	first, err := r.in.Peek(1)
	if err != nil {
		return nil, err
	}
	if first[0] != '\n' {
		_, _ = r.in.Peek(2) // the next read meets the end of the input again
	}
	return r.in.Peek(r.in.Buffered())
}

// utf16Order recognizes UTF-16 by its byte order mark, or else by a first line of ASCII in that encoding.
func utf16Order(start []byte) (order unicode.Endianness, is bool) {
	switch {
	case bytes.HasPrefix(start, []byte("\xff\xfe")), littleEndianLine.Match(start):
		return unicode.LittleEndian, true
	case bytes.HasPrefix(start, []byte("\xfe\xff")), bigEndianLine.Match(start):
		return unicode.BigEndian, true
	}
	return order, false
}

var (
	littleEndianLine = regexp.MustCompile(`^([\t\r -~]\x00)+\n\x00`)
	bigEndianLine    = regexp.MustCompile(`^(\x00[\t\r -~])+\x00\n`)
)
