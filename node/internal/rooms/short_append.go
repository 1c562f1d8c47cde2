package rooms

import (
	"errors"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/roomwire"
)

var errNeedsRequest = errors.New("the append must be repeated as a request")

// appendShort serves an append that goes one way. Its sender follows the log, and so sees when it is stored. After a
// refusal the sender repeats the append as a request, which may wait, and whose answer has the reason.
func (s *logService) appendShort(m *host.Message, first uint64, entries []byte) {
	if err := s.tryShortAppend(m, first, entries); err != nil {
		(&logCall{message: m}).reply(roomwire.LogAnswer{Empty: true, Refused: true}, nil, nil)
	}
}

func (s *logService) tryShortAppend(m *host.Message, first uint64, entries []byte) error {
	c, follows := s.pusher.appendOf(m.From)
	if !follows {
		return errNeedsRequest
	}
	c.First = first
	user, err := s.admit(&c, len(m.Bytes()))
	if err != nil {
		return err
	}
	if s.store.MayWait(c.Room) || s.hasWaiting(c.Room) {
		return errNeedsRequest
	}
	_, err = s.temporary.append(&c.LogRequest, user, entries)
	return err
}

// shortAppendOf returns the call that a follower's short appends stand for, without their number.
func shortAppendOf(read *logCall) logCall {
	q := roomwire.LogRequest{Do: roomwire.LogAppendNext, Room: read.Room, Check: read.Check, Sender: read.Sender}
	q.Writer, q.Whole, q.Hold = read.Writer, read.Whole, read.Hold
	return logCall{LogRequest: q, runtime: read.runtime}
}
