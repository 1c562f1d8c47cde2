package rooms

import (
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// Flush precedes an orderly stop. It takes no more messages, and ends each feed with an event from which the member
// knows that it lacks nothing. It waits briefly for the members that are connected.
func (s *Service) Flush() {
	var waiting []*member
	s.locked(func() {
		s.stopping = true
		for _, p := range s.partitions {
			if p != nil {
				p.frozen = true
			}
		}
		for _, m := range s.members {
			m.room.tell(m, roomwire.Event{Type: roomwire.Flushed})
			waiting = append(waiting, m)
		}
	})
	for end := time.Now().Add(flushTime); len(waiting) > 0 && time.Now().Before(end); {
		time.Sleep(flushPoll)
		s.locked(func() {
			for len(waiting) > 0 && (waiting[0].absence != nil || waiting[0].feed.idle()) {
				waiting = waiting[1:]
			}
		})
	}
}
