package stored

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/internal/roomwire"
)

const (
	maxShared      = 256 << 10
	maxUnconfirmed = 1 << 20
	failurePause   = 2 * time.Second
)

// sharing sends new entries directly to the other members. It never retries, because members read missed entries from
// the node.
type sharing struct {
	room *Room

	mu    sync.Mutex
	links map[string]*link // by member ID
}

type link struct {
	sequence    layer.Sequence
	unconfirmed atomic.Int64
	failed      atomic.Pointer[time.Time] // time of the last failure; usually the member has not opened the log
}

func (s *sharing) send(b roomwire.LogBatch) {
	port := s.room.Port
	members := s.room.Recipients()
	if len(members) == 0 || len(b.Body) > maxShared {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.links == nil {
		s.links = map[string]*link{}
	} else if len(s.links) > len(members) {
		maps.DeleteFunc(s.links, func(id string, _ *link) bool { return !slices.Contains(members, id) })
	}
	body := b.Append(nil)
	for _, id := range members {
		l := s.links[id]
		if l == nil {
			l = &link{}
			s.links[id] = l
		}
		failed := l.failed.Load()
		if l.unconfirmed.Load() > maxUnconfirmed || failed != nil && port.Now().Sub(*failed) < failurePause {
			continue
		}
		l.unconfirmed.Add(int64(len(body)))
		out := layer.Outgoing{From: s.room.ID, To: id + addressSuffix, Body: body, Lazy: true}
		l.sequence.Send(port, out, func(err error) {
			l.unconfirmed.Add(-int64(len(body)))
			if err != nil {
				l.failed.Store(new(port.Now()))
			}
		})
	}
}
