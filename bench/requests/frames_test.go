//go:build linux

package main

import (
	"slices"
	"testing"
)

func TestFramesAreCountedHoweverTheBytesAreDivided(t *testing.T) {
	stream := slices.Concat(
		[]byte("GET / HTTP/1.1\r\nUpgrade: websocket\r\n\r\n"),
		[]byte{0x89, 0},
		[]byte{0x81, 0x80 | 3, 1, 2, 3, 4}, make([]byte, 3),
		[]byte{0x82, 126, 1, 0}, make([]byte, 256),
		[]byte{0x82, 127, 0, 0, 0, 0, 0, 1, 0, 0}, make([]byte, 1<<16),
		[]byte{0x82, 5, 0}, // unfinished
	)
	for _, size := range []int{1, 7, 300, len(stream)} {
		var scanner frameScanner
		var frames int64
		for part := range slices.Chunk(stream, size) {
			frames += scanner.scan(part)
		}
		if frames != 4 {
			t.Errorf("in parts of %d bytes: %d frames, want 4", size, frames)
		}
	}
}
