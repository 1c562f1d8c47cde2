package wallclock

import "time"

// occupiedInterval replaces recordInterval while rooms have members.
const occupiedInterval = 5 * time.Second

// roomTimes tell a restarted node which members it had lost before it ended, and whether it must wait for any.
type roomTimes struct {
	Served   time.Time `json:"served"`
	Occupied time.Time `json:"occupied,omitzero"`
}

// outdate reports whether these times are worth a record of their own.
func (t roomTimes) outdate(recorded roomTimes) bool {
	hadMembers := !t.Occupied.IsZero() && !t.Occupied.Before(recorded.Served)
	return hadMembers && t.Served.Sub(recorded.Served) >= occupiedInterval
}

// NoteRooms records that rooms are being served, and whether any has members.
func (c *Clock) NoteRooms(occupied bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.read().Round(0)
	c.history.Rooms.Served = now
	if occupied {
		c.history.Rooms.Occupied = now
	}
}

// Rooms returns the latest times of NoteRooms, which may be from an earlier run.
func (c *Clock) Rooms() (served, occupied time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.history.Rooms.Served, c.history.Rooms.Occupied
}
