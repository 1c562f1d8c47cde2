//go:build linux

package main

import (
	"encoding/hex"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/hyroute/hyroute/runtime/frame"
)

var (
	frameLine   = regexp.MustCompile(`(?:^|\s)(transmit|frame-received) .*head=([0-9a-f]+)`)
	payloadSize = regexp.MustCompile(`(?: size=| pad=|\d+:\d+:)(\d+)`)
)

// A laneTrace counts the payload bytes that a sender's trace shows for one lane.
type laneTrace struct {
	sent       int // first copies
	resent     int // further copies
	resentSeen int // copies of chunks that the receiver had already reported as seen
	mostUnseen int // the most that was sent and not yet seen at one time: the window that the sender used

	tags        map[uint32]bool // of the lane's session, in both directions
	last, seen  uint64          // chunk numbers
	unseen      map[uint64]int  // the length of each chunk above seen
	unseenBytes int
}

func readLaneTrace(trace, lane string) (*laneTrace, error) {
	l := &laneTrace{tags: map[uint32]bool{}, unseen: map[uint64]int{}}
	for line := range strings.Lines(trace) {
		match := frameLine.FindStringSubmatch(line)
		if match == nil {
			continue
		}
		header, err := readHeader(match[2], line)
		if err != nil {
			return nil, fmt.Errorf("the trace's line %q: %w", line, err)
		}
		if header.Long && header.Hello.Lane == lane {
			l.tags[frame.Tag(header.Hello.Src, header.Hello.Dst)] = true
			l.tags[frame.Tag(header.Hello.Dst, header.Hello.Src)] = true
		} else if header.Long || !l.tags[header.Tag] {
			continue
		}
		if match[1] == "transmit" {
			l.addTransmitted(header)
		} else {
			l.addReceived(header)
		}
	}
	return l, nil
}

// readHeader parses the hexadecimal head of the frame in a trace's line.
func readHeader(head, line string) (frame.Header, error) {
	payload := 0
	for _, match := range payloadSize.FindAllStringSubmatch(line, -1) {
		size, err := strconv.Atoi(match[1])
		if err != nil {
			return frame.Header{}, err
		}
		payload += size
	}
	encoded, err := hex.DecodeString(head)
	if err != nil {
		return frame.Header{}, err
	}
	return frame.Read(encoded, payload)
}

func (l *laneTrace) addTransmitted(header frame.Header) {
	for i, chunk := range header.Chunks {
		number := header.First + uint64(i)
		if number <= l.seen {
			l.resentSeen += chunk.Length
		}
		if number <= l.last {
			l.resent += chunk.Length
			continue
		}
		l.last = number
		l.sent += chunk.Length
		l.unseen[number] = chunk.Length
		l.unseenBytes += chunk.Length
	}
	l.mostUnseen = max(l.mostUnseen, l.unseenBytes)
}

func (l *laneTrace) addReceived(header frame.Header) {
	for l.seen < header.Seen {
		l.seen++
		l.unseenBytes -= l.unseen[l.seen]
		delete(l.unseen, l.seen)
	}
}
