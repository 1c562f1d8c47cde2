package rooms

import (
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/runtime/message"
)

func TestBacklogForOneMemberDoesNotRefuseOthers(t *testing.T) {
	p, value := &newState(Member{}, 16, nil).Publisher, make([]byte, roomwire.MaxMessage)
	add := func(to uint64) bool { return p.Add(Head{To: to}, message.Bytes, value) }
	for range 20 {
		add(1)
	}
	if add(1) || !add(2) {
		t.Fatal("want only the member with the backlog refused")
	}
	for to := range uint64(40) {
		add(3 + to)
	}
	if !add(0) || p.log.dropped != 0 {
		t.Errorf("want a broadcast accepted and no batch dropped, got %d dropped", p.log.dropped)
	}
}

func TestARoundGoesOnIfARefusalOvertakesAnAnswer(t *testing.T) {
	p := &newState(Member{}, 16, nil).Publisher
	l := &link{log: &p.log, greeted: true}
	next := func() *Transmission { return l.next(minWindow, 1, p.log.last, time.Now) }
	update := func() {
		p.Add(Head{Key: "a"}, message.Bytes, nil)
		p.Add(Head{Key: "b"}, message.Bytes, nil)
	}
	update()
	accepted := next()
	refused := next()
	refused.Finish(roomwire.Answer{}, false)
	accepted.Finish(roomwire.Answer{Last: accepted.sent}, true)
	update()
	refused.Resume()
	if got := next().sent; got != refused.sent {
		t.Errorf("the link goes on with batch %d, want %d", got, refused.sent)
	}
}
