package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/hyroute/hyroute/internal/textfile"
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
		lines := sync.OnceValue(func() *bufio.Scanner {
			s := bufio.NewScanner(textfile.NewReader(in))
			s.Buffer(nil, maxInput)
			s.Split(scanLines)
			return s
		})
		for number := 1; ; number++ {
			text, err := nextLine(ctx, lines)
			if err == io.EOF {
				return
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

// scanLines is bufio.ScanLines, but refuses input whose lines would be split at the wrong places.
func scanLines(data []byte, atEOF bool) (advance int, line []byte, err error) {
	advance, line, err = bufio.ScanLines(data, atEOF)
	switch {
	case bytes.IndexByte(line, 0) >= 0:
		return 0, nil, textfile.ErrNUL
	case bytes.IndexByte(line, '\r') >= 0 && data[advance-1] != '\n':
		return 0, nil, errors.New("the lines seem to end in CR alone; end each with LF or CR LF")
	}
	return advance, line, err
}

// nextLine reads in a goroutine, because a read of standard input cannot be interrupted.
func nextLine(ctx context.Context, scanner func() *bufio.Scanner) (string, error) {
	scanned := make(chan bool, 1)
	go func() { scanned <- scanner().Scan() }()
	select {
	case <-ctx.Done():
		return "", ctx.Err()
	case found := <-scanned:
		lines := scanner()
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
