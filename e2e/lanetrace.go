//go:build linux

package main

import (
	"fmt"
	"strings"

	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/wire"
)

// A laneTrace counts the payload bytes that a sender's trace shows for one lane.
type laneTrace struct {
	sent            int // first copies
	sentSinceResend int // first copies after the last further copy
	resent          int // further copies
	resentSeen      int // copies of chunks that the receiver had already reported as seen
	mostUnseen      int // the most that was sent and not yet seen at one time: the window that the sender used

	lane        string
	decoder     wire.Decoder
	tags        map[uint32]bool // of the lane's session, in both directions
	last, seen  uint64          // chunk numbers
	unseen      map[uint64]int  // the length of each chunk above seen
	unseenBytes int
}

func readLaneTrace(trace, lane string) (*laneTrace, error) {
	l := &laneTrace{lane: lane, tags: map[uint32]bool{}, unseen: map[uint64]int{}}
	for line := range strings.Lines(trace) {
		// A page puts the time before each line.
		line = strings.TrimSpace(strings.TrimLeft(line, "0123456789"))
		var err error
		switch {
		case strings.HasPrefix(line, "transmit "):
			err = l.readTransmit(line)
		case strings.HasPrefix(line, "frame-received "):
			err = l.readReceived(line)
		}
		if err != nil {
			return nil, fmt.Errorf("the trace's line %q: %w", line, err)
		}
	}
	return l, nil
}

func (l *laneTrace) readTransmit(line string) error {
	effect, err := l.decoder.Effect([]byte(line))
	if err != nil {
		return err
	}
	transmit := effect.(*engine.Transmit)
	payload := transmit.Pad
	for _, part := range transmit.Parts {
		payload += part.Length
	}
	return l.readFrame(transmit.Head, payload, l.addTransmitted)
}

func (l *laneTrace) readReceived(line string) error {
	event, err := l.decoder.Event([]byte(line))
	if err != nil {
		return err
	}
	received := event.(*engine.FrameReceived)
	return l.readFrame(received.Head, received.Size, l.addReceived)
}

// readFrame passes a frame's header to add, if the frame belongs to the lane.
func (l *laneTrace) readFrame(head []byte, payload int, add func(frame.Header)) error {
	header, err := frame.Read(head, payload)
	if err != nil {
		return err
	}
	if header.Long && header.Hello.Lane == l.lane {
		l.tags[frame.Tag(header.Hello.Src, header.Hello.Dst)] = true
		l.tags[frame.Tag(header.Hello.Dst, header.Hello.Src)] = true
		add(header)
	} else if !header.Long && l.tags[header.Tag] {
		add(header)
	}
	return nil
}

func (l *laneTrace) addTransmitted(header frame.Header) {
	for i, chunk := range header.Chunks {
		number := header.First + uint64(i)
		if number <= l.seen {
			l.resentSeen += chunk.Length
		}
		if number <= l.last {
			l.resent += chunk.Length
			l.sentSinceResend = 0
			continue
		}
		l.last = number
		l.sent += chunk.Length
		l.sentSinceResend += chunk.Length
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
