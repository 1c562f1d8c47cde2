package main

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
)

// A roomSink sends to a room or its log. Only a member that may write can do so, and the longest-standing one is the
// host. So the sink leaves when it keeps another member from being the host, and joins again for its next value.
type roomSink struct {
	ctx     context.Context
	runtime *host.Runtime
	target  *target
	timeout time.Duration

	mu          sync.Mutex
	room        *host.Room // nil while the sink is no member
	log         *host.RoomLog
	unconfirmed int // broadcasts, which only leaving confirms
	confirmed   int
	err         error // why they were not confirmed
}

func (s *roomSink) sendAll(ctx context.Context, values valueSeq) (int, error) {
	if s.target.kind == logKind {
		defer s.finish() // each entry has its own confirmation
		return (&destinationSink{send: s.send, timeout: s.timeout}).sendAll(ctx, values)
	}
	sendErr := s.sendEach(ctx, values)
	confirmed, finishErr := s.finish()
	return confirmed, cmp.Or(sendErr, finishErr)
}

func (s *roomSink) sendEach(ctx context.Context, values valueSeq) error {
	for value, err := range values {
		if err != nil {
			return err
		}
		bounded, cancel := context.WithTimeout(ctx, s.timeout)
		err = s.send(bounded, value)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *roomSink) send(ctx context.Context, value any, _ ...host.Properties) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return s.err
	}
	if s.room == nil {
		if err := s.join(ctx); err != nil {
			return err
		}
	}
	if s.target.kind == logKind {
		return s.log.Append(ctx, value)
	}
	err := s.room.Broadcast(ctx, value)
	if err == nil {
		s.unconfirmed++
	}
	return err
}

func (s *roomSink) finish() (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leave()
	return s.confirmed, s.err
}

func (s *roomSink) join(ctx context.Context) (err error) {
	s.room, err = s.runtime.Join(ctx, s.target.name, s.target.join)
	if err != nil {
		return err
	}
	go s.watch(s.room)
	if s.target.kind == logKind {
		s.log, err = s.room.OpenLog(ctx, host.RoomLogOptions{})
	}
	if err != nil {
		s.leave()
	}
	return err
}

// watch takes all events of a membership, so that it does not count as slow, and makes way for another host.
func (s *roomSink) watch(room *host.Room) {
	leaving := false
	for e := range room.Events(s.ctx) {
		if _, isMessage := e.(*host.RoomMessage); isMessage || leaving || !displacesHost(room) {
			continue
		}
		leaving = true
		go func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.leave()
		}()
	}
}

// displacesHost reports whether this member is the first of several that may write.
func displacesHost(room *host.Room) bool {
	writers := slices.DeleteFunc(room.Members(), func(m host.Member) bool { return m.ReadOnly })
	return len(writers) > 1 && writers[0].ID == room.Self().ID
}

// leave ends the membership, if there is one. The caller holds mu.
func (s *roomSink) leave() {
	if s.room == nil {
		return
	}
	ctx, cancel := context.WithTimeout(s.ctx, s.timeout)
	defer cancel()
	ended := s.room.Err() // Leave reports nothing about a membership that has ended
	err := s.room.Leave(ctx)
	if s.unconfirmed > 0 {
		s.err = cmp.Or(ended, err)
	}
	if s.err == nil {
		s.confirmed += s.unconfirmed
	}
	s.unconfirmed = 0
	s.room = nil
}
