package stored

import (
	"context"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// A FirstInfo is the request that opens a log, sent together with the join because a log needs no membership. It saves
// a round trip for a caller that opens the log at once.
type FirstInfo struct {
	room     *Room
	sent     time.Time
	expires  time.Time
	answered chan struct{} // closed once answer is set; never after a failure
	answer   roomwire.LogAnswer
}

// AskInfo sends the request once.
func AskInfo(room Room) *FirstInfo {
	f := &FirstInfo{room: &room, sent: room.Port.Now(), answered: make(chan struct{})}
	request := newService(&room, room.ID).outgoing(roomwire.LogRequest{Do: roomwire.LogInfo}, nil)
	wait := room.Port.Request(room.Alive, request)
	go func() {
		in, err := wait()
		if err == nil {
			_, err = roomwire.ReadLogMessage(in.Body, &f.answer)
		}
		if err == nil {
			close(f.answered)
		}
	}()
	return f
}

// Joined starts the time in which the answer may be used. That is too short for the caller to learn of a change to the
// log, or to make one.
func (f *FirstInfo) Joined() {
	now := f.room.Port.Now()
	f.expires = now.Add(now.Sub(f.sent) / 100)
}

func (f *FirstInfo) isCurrent() bool { return f.room.Port.Now().Before(f.expires) }

// await gives the answer to s. If it is not there yet, s asks too, because the first request may have failed.
func (f *FirstInfo) await(ctx context.Context, s *service) error {
	select {
	case <-f.answered:
		s.note(f.answer)
		return nil
	default:
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	asked := make(chan error, 1)
	go func() { asked <- s.askInfo(ctx) }()
	select {
	case err := <-asked:
		return err
	case <-f.answered:
		s.note(f.answer)
		return nil
	}
}
