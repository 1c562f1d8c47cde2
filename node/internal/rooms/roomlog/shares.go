package roomlog

import "fmt"

// shareDivisor limits the part of a log that a user with only the permission append may fill. With more, one sender
// could make an inbox trim or refuse the entries of all others.
const shareDivisor = 4

// shares has each user's bytes in a log. It is nil until such a user needs it.
type shares map[string]int

func (all shares) count(b *batch, sign int) {
	if all == nil {
		return
	}
	if all[b.user] += sign * b.charge(); all[b.user] == 0 {
		delete(all, b.user)
	}
}

// checkShare returns an error if a user's entries would exceed their part of the log with so many more bytes.
func (l *log) checkShare(user string, more, maxBytes int) error {
	limit := maxBytes / shareDivisor
	if l.entryBytes+more <= limit {
		return nil
	}
	if l.shares == nil {
		l.shares = shares{}
		for i := range l.batches {
			l.shares.count(&l.batches[i], 1)
		}
	}
	if l.shares[user]+more > limit {
		return fmt.Errorf("%w: with only the permission append, a user may have %d bytes in it", ErrFull, limit)
	}
	return nil
}
