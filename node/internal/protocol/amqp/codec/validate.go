package codec

import (
	"encoding/binary"
	"fmt"
	"unicode/utf8"
)

const (
	// MaxDepth bounds the nesting of lists, maps, arrays and described values.
	MaxDepth = 64
	// maxEmptyElements bounds an array whose elements take no bytes. Every other count is bounded by the input.
	maxEmptyElements = 255
)

var (
	errTruncated = malformed("a value is longer than the data that contains it")
	errCount     = malformed("the element count of a list, map or array does not match its size")
	errDepth     = malformed("values are nested more than %d deep", MaxDepth)
	errUTF8      = malformed("a string or symbol is not valid UTF-8")
)

func malformed(format string, args ...any) error {
	return &Error{Condition: DecodeError, Description: fmt.Sprintf(format, args...)}
}

// Split validates the first value in b, and returns it with the bytes that follow. The error is an *Error.
func Split(b []byte) (v Value, rest []byte, err error) {
	if rest, err = check(b, 0); err != nil {
		return Value{}, nil, err
	}
	return Value{b[0], b[1 : len(b)-len(rest)]}, rest, nil
}

// widths gives, by the high four bits of a format code, the size of a fixed-width value or of a length prefix.
var widths = [16]int{0x5: 1, 0x6: 2, 0x7: 4, 0x8: 8, 0x9: 16, 0xa: 1, 0xb: 4, 0xc: 1, 0xd: 4, 0xe: 1, 0xf: 4}

func hasLength(code byte) bool { return code >= codeBinary8 }

// fixedSize returns the size of the first value in b if that value is complete and has a fixed width, and otherwise 0.
func fixedSize(b []byte) int {
	if len(b) == 0 || b[0] == codeDescribed || hasLength(b[0]) || kinds[b[0]] == invalid || len(b) <= widths[b[0]>>4] {
		return 0
	}
	return 1 + widths[b[0]>>4]
}

func readLength(b []byte, width int) uint64 {
	if width == 1 {
		return uint64(b[0])
	}
	return uint64(binary.BigEndian.Uint32(b))
}

func check(b []byte, depth int) (rest []byte, err error) {
	if depth < MaxDepth && len(b) > 3 && b[0] == codeDescribed && b[1] == codeSmallUlong { // the usual descriptor
		b = b[3:]
		depth++
	}
	if depth <= MaxDepth && len(b) > 0 && kinds[b[0]] != invalid && b[0] != codeDescribed {
		return checkData(b[0], b[1:], depth)
	}
	code, b, depth, err := checkConstructor(b, depth)
	if err != nil {
		return nil, err
	}
	return checkData(code, b, depth)
}

// checkConstructor reads a format code and the descriptors before it, each of which adds a level of nesting.
func checkConstructor(b []byte, depth int) (code byte, rest []byte, nested int, err error) {
	for ; depth <= MaxDepth; depth++ {
		switch {
		case len(b) == 0:
			return 0, nil, 0, errTruncated
		case kinds[b[0]] == invalid:
			return 0, nil, 0, malformed("unknown format code 0x%02x", b[0])
		case b[0] != codeDescribed:
			return b[0], b[1:], depth, nil
		}
		if b, err = check(b[1:], depth+1); err != nil {
			return 0, nil, 0, err
		}
	}
	return 0, nil, 0, errDepth
}

func checkData(code byte, b []byte, depth int) (rest []byte, err error) {
	width := widths[code>>4]
	if len(b) < width {
		return nil, errTruncated
	}
	if !hasLength(code) {
		return b[width:], nil
	}
	size := readLength(b, width)
	b = b[width:]
	if size > uint64(len(b)) {
		return nil, errTruncated
	}
	switch kind := kinds[code]; kind {
	case String, Symbol:
		if !utf8.Valid(b[:size]) {
			err = errUTF8
		}
	case List, Map, Array:
		err = checkElements(kind, b[:size], width, depth+1)
	}
	return b[size:], err
}

func checkElements(kind Kind, b []byte, width, depth int) (err error) {
	if len(b) < width {
		return errTruncated
	}
	count := readLength(b, width)
	b = b[width:]
	var code byte
	if kind == Array && len(b) > 0 {
		if code, b, depth, err = checkConstructor(b, depth); err != nil {
			return err
		}
		if widths[code>>4] == 0 && count <= maxEmptyElements {
			count = 0
		}
	}
	if count > uint64(len(b)) || kind == Map && count%2 != 0 {
		return errCount
	}
	for ; count > 0 && err == nil; count-- {
		if kind == Array {
			b, err = checkData(code, b, depth)
		} else if size := fixedSize(b); size > 0 && depth <= MaxDepth {
			b = b[size:]
		} else {
			b, err = check(b, depth)
		}
	}
	if err == nil && len(b) > 0 {
		return errCount
	}
	return err
}
