package rooms

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// Before a partition moves, its members get flushTime to receive what is queued for them. Senders resend the rest.
const (
	flushTime = 500 * time.Millisecond
	flushPoll = 5 * time.Millisecond
)

// orphanFlushTime replaces flushTime for batches that nobody would resend. A member that still lacks such a batch
// afterwards gets a gap.
const orphanFlushTime = 2 * time.Second

// A handoff is the state that a partition's previous service passes to the next one.
type handoff struct {
	Epoch    uint64                 `json:"epoch,omitzero"`
	Wait     time.Duration          `json:"wait,omitzero"`    // how long members not listed in Rooms may still return
	Returns  time.Duration          `json:"returns,omitzero"` // what is left of partition.returnsEnd
	Open     time.Duration          `json:"open,omitzero"`    // what is left of partition.openUntil
	Rooms    map[string]roomHandoff `json:"rooms,omitzero"`
	Removals []textHash             `json:"removals,omitzero"`
}

type roomHandoff struct {
	Members    map[string]uint64 `json:"members"`             // numbers by ID, of members that can resume without a gap
	Recovering bool              `json:"recovering,omitzero"` // unlisted members may return too
	Closed     bool              `json:"closed,omitzero"`     // unlisted members have missed messages
	Unproven   bool              `json:"unproven,omitzero"`   // witnesses may still refute the listed members
	// Slack is how much longer than usual the member with the longest link needs to return.
	Slack time.Duration `json:"slack,omitzero"`
	// The member with the number Host may take itself for the host for HostLease.
	Host      uint64        `json:"host,omitzero"`
	HostLease time.Duration `json:"hostLease,omitzero"`
}

// afterRestart is the handoff to use when the previous service is gone and has left none.
var afterRestart = handoff{Wait: reconnectTime}

// executeMove carries out a call of the coordinator.
func (s *Service) executeMove(q *call) (r result, err error) {
	switch q.Do {
	case doTakeOver:
		s.followOwner(q.Secret)
		r.Partitions, _, _ = s.servedPartitions()
	case doAdopt:
		s.adopt(q.Handoffs)
	case doHandOver:
		r.Handoffs = s.handOver(q.Partitions)
	default:
		err = errors.ErrUnsupported
	}
	return r, err
}

// followOwner switches to the ticket key of a new queue owner, and tells the members that the owner has changed.
func (s *Service) followOwner(secret []byte) {
	s.locked(func() {
		s.gate.secret = secret
		for _, m := range s.members {
			m.room.tell(m, roomwire.Event{Type: roomwire.NewOwner})
		}
	})
}

// adopt begins to serve partitions.
func (s *Service) adopt(handoffs map[int]handoff) {
	s.locked(func() {
		for p, h := range handoffs {
			s.removals.restore(h.Removals)
			h.Removals = nil
			s.partitions[p] = newPartition(h, s.options.Grace)
		}
	})
}

// servedPartitions returns the service's partitions, those that have members, and those that have immovable members.
func (s *Service) servedPartitions() (all, occupied, immovable partitionSet) {
	s.locked(func() {
		for i, p := range s.partitions {
			if p == nil {
				continue
			}
			all.add(i)
			if p.members > 0 {
				occupied.add(i)
			}
			if p.immovable > 0 {
				immovable.add(i)
			}
		}
	})
	return all, occupied, immovable
}

// handOver freezes, flushes and drops those of the wanted partitions that have no immovable members.
func (s *Service) handOver(wanted partitionSet) map[int]handoff {
	var frozen partitionSet
	s.locked(func() {
		for i, p := range s.partitions {
			if wanted.has(i) && p != nil && p.immovable == 0 {
				p.frozen = true
				frozen.add(i)
			}
		}
		for _, m := range s.members {
			if m.room.partition.frozen {
				m.feed.out.Hurry()
			}
		}
	})
	var handoffs map[int]handoff
	for start := time.Now(); s.ctx.Err() == nil; time.Sleep(flushPoll) {
		s.locked(func() {
			if s.flushed(time.Since(start)) {
				handoffs = s.dropPartitions(frozen)
			}
		})
		if handoffs != nil {
			break
		}
	}
	return handoffs
}

// flushed reports whether the feeds of the frozen partitions are empty or have timed out. The caller must hold s.mu.
func (s *Service) flushed(waited time.Duration) bool {
	for _, m := range s.members {
		if m.room.partition.frozen && !m.feed.idle() && (waited < flushTime || m.feed.hasOrphans()) {
			return waited > orphanFlushTime
		}
	}
	return true
}

// dropPartitions stops serving partitions at once, and tells their members to join again. The caller must hold s.mu.
func (s *Service) dropPartitions(partitions partitionSet) map[int]handoff {
	handoffs := map[int]handoff{}
	for i, p := range s.partitions {
		if partitions.has(i) && p != nil {
			handoffs[i], s.partitions[i] = s.dropPartition(i, p), nil
		}
	}
	return handoffs
}

func (s *Service) dropPartition(index int, p *partition) handoff {
	h := handoff{Epoch: p.epoch, Wait: p.unknownWait(), Rooms: map[string]roomHandoff{}, Removals: s.removals.of(index)}
	h.Returns = max(time.Until(p.returnsEnd), 0)
	if !p.hasClosedRooms {
		h.Open = max(time.Until(p.openUntil), 0)
	}
	for name, before := range p.before.Rooms {
		if len(p.expected(name)) > 0 {
			h.Rooms[name] = before
		}
	}
	if p.members > 0 {
		s.options.Observer.Stopping()
	}
	for name, r := range s.rooms {
		if r.partition != p {
			continue
		}
		h.Rooms[name] = r.handoff()
		for _, m := range r.members {
			m.feed.out.FallBack() // the notice must not follow a lost packet
			s.forget(m)
			m.release()
			m.feed.end(roomwire.Event{Type: roomwire.Moved})
		}
		r.recovery.release()
		delete(s.rooms, name)
	}
	return h
}

func (r *room) handoff() roomHandoff {
	h := roomHandoff{Members: map[string]uint64{}, Recovering: r.recovery.active()}
	before, missed := r.partition.before.Rooms[r.name], slices.ContainsFunc(r.recovery.kept.entries, (*entry).isOrphan)
	h.Closed = before.Closed || missed || r.recovery.over()
	h.Unproven = !r.recovery.witnesses.allListed()
	h.Host, h.HostLease = r.hosting.lease(r)
	if !missed && (h.Recovering || len(r.partition.expected(r.name)) > 0) {
		maps.Copy(h.Members, before.Members) // these have not yet returned from the previous move
		h.Slack = before.Slack
	}
	for _, m := range r.members {
		if !m.feed.hasOrphans() {
			h.Members[m.id] = m.number
			grace := progressOf(r.service.options.Feeds, m.runtime).Grace(reconnectTime)
			h.Slack = max(h.Slack, grace-reconnectTime)
		}
	}
	return h
}
