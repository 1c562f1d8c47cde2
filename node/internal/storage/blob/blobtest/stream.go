// Package blobtest has a blob.Stream in memory, for tests that crash a node or make the stream fail.
package blobtest

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/internal/storage/blob"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// A Fault is asked before each request, which is "create", "state", "put", "get", "delete" or "files", and with
// "stored" after a put. It may wait, and its error is that of the request.
type Fault func(ctx context.Context, request string) error

// Stream implements blob.Stream. The zero value is empty.
type Stream struct {
	MaxMessage int // default: 1 MiB
	Copies     int // how many sets of Files it keeps, up to 3
	Overhead   int // of a message in those; default: 50

	mu        sync.Mutex
	fault     Fault
	messages  map[uint64][]byte
	last      uint64
	layouts   [3]layout
	rewritten time.Time
}

// SetFault replaces the fault, which may be nil.
func (s *Stream) SetFault(f Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = f
}

// Crash returns what a crash would leave now.
func (s *Stream) Crash() *Stream {
	s.mu.Lock()
	defer s.mu.Unlock()
	left := &Stream{MaxMessage: s.MaxMessage, Copies: s.Copies, Overhead: s.Overhead, last: s.last}
	left.messages = maps.Clone(s.messages)
	for n, l := range s.layouts {
		left.layouts[n] = l.clone()
	}
	return left
}

// Len counts the messages.
func (s *Stream) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.messages)
}

// Damage changes a message, or with nil removes it.
func (s *Stream) Damage(sequence uint64, message []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.messages[sequence] = message
	if message == nil {
		delete(s.messages, sequence)
	}
}

func (s *Stream) do(ctx context.Context, request string, action func()) error {
	s.mu.Lock()
	fault := s.fault
	s.mu.Unlock()
	if fault != nil {
		if err := fault(ctx, request); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	action()
	return nil
}

func (s *Stream) String() string { return "the test's stream" }

// Create implements blob.Stream.
func (s *Stream) Create(ctx context.Context) error { return s.do(ctx, "create", func() {}) }

// State implements blob.Stream.
func (s *Stream) State(ctx context.Context) (state blob.State, err error) {
	err = s.do(ctx, "state", func() { state = blob.State{Messages: uint64(len(s.messages)), Last: s.last} })
	return state, err
}

// Put implements blob.Stream.
func (s *Stream) Put(ctx context.Context, message []byte) (sequence uint64, err error) {
	err = s.do(ctx, "put", func() {
		s.last++
		if s.messages == nil {
			s.messages = map[uint64][]byte{}
		}
		s.messages[s.last] = bytes.Clone(message)
		sequence = s.last
		s.addToFiles(sequence, message)
	})
	if err == nil {
		err = s.do(ctx, "stored", func() {})
	}
	return sequence, err
}

// PutInReserve implements blob.Stream.
func (s *Stream) PutInReserve(ctx context.Context, message []byte) (uint64, error) {
	return s.Put(ctx, message)
}

// Get implements blob.Stream.
func (s *Stream) Get(ctx context.Context, sequence uint64) (message []byte, err error) {
	if err = s.do(ctx, "get", func() { message = s.messages[sequence] }); err == nil && message == nil {
		err = fmt.Errorf("%w: message %d is missing", journal.ErrDamaged, sequence)
	}
	return message, err
}

// Delete implements blob.Stream.
func (s *Stream) Delete(ctx context.Context, sequence uint64) error {
	return s.do(ctx, "delete", func() {
		if s.messages[sequence] != nil {
			delete(s.messages, sequence)
			s.deleteFromFiles(sequence)
		}
	})
}

// Limits implements blob.Stream.
func (s *Stream) Limits() (maxMessage int, settle time.Duration) {
	if s.MaxMessage > 0 {
		return s.MaxMessage, 0
	}
	return 1 << 20, 0
}
