package rooms

import "time"

// Rooms follow new nodes quickly, and no member counts as stalled or late, however slow the test runs.
func init() {
	settleTime, orphanFlushTime, returnHold = 400*time.Millisecond, 30*time.Second, 15*time.Second
	// This must outlast a move and a client's next try to join, or the partition has left again each time.
	holdTime = 4 * time.Second
}
