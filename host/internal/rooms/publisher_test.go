package rooms

import (
	"testing"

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
