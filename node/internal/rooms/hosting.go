package rooms

import (
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// hosting says which member is a room's host: the first that may write, once the member list is complete.
type hosting struct {
	host *member // nil for none
	term uint64  // from room.nextNumber; new with each change
	// vacantUntil is when the lease of the former host ends. Until then, that may still take itself for the host.
	vacantUntil time.Time
	waiting     bool // a timer runs until then
}

// review appoints the member that is due, and tells the room of a change.
func (h *hosting) review(r *room) {
	changed := h.appoint(r)
	if changed {
		r.announceChange(r.newEntry(h.event(roomwire.NewHost).Record(), len(r.members)), nil)
	}
}

// appoint reports whether the host has changed.
func (h *hosting) appoint(r *room) bool {
	if !r.list.complete {
		return false
	}
	next := r.oldestWriter()
	if next != h.host && h.host != nil {
		h.vacantUntil = h.host.timeout.leaseEnd
	}
	if time.Now().Before(h.vacantUntil) {
		next = nil
		h.awaitVacancyEnd(r)
	}
	if next == h.host {
		return false
	}
	h.host = next
	h.term = r.nextNumber()
	return true
}

func (h *hosting) awaitVacancyEnd(r *room) {
	if h.waiting {
		return
	}
	h.waiting = true
	r.after(time.Until(h.vacantUntil), func() {
		h.waiting = false
		h.review(r)
		r.deleteIfEmpty()
	})
}

// takeOver makes a room wait for the lease of its host at the previous service, unless that is known to stay the host.
func (h *hosting) takeOver(r *room) {
	before := r.partition.before.Rooms[r.name]
	if next := r.oldestWriter(); next == nil || next.number != before.Host {
		h.vacantUntil = r.partition.began.Add(before.HostLease)
	}
	if r.partition.before.Wait > 0 {
		longestLease := max(r.service.options.Grace, roomwire.MinTimeout)
		h.vacantUntil = later(h.vacantUntil, r.partition.began.Add(longestLease))
	}
}

// lease returns who may take itself for the host, and for how long. The number is 0 for a former host.
func (h *hosting) lease(r *room) (number uint64, left time.Duration) {
	end := h.vacantUntil
	if h.host != nil {
		number = h.host.number
		end = h.host.timeout.leaseEnd
	} else if !r.list.complete {
		before := r.partition.before.Rooms[r.name]
		number = before.Host
		end = r.partition.began.Add(before.HostLease)
	}
	return number, max(time.Until(end), 0)
}

func (h *hosting) event(kind string) roomwire.Event {
	e := roomwire.Event{Type: kind, Term: h.term}
	if h.host != nil {
		e.Number = h.host.number
	}
	return e
}
