package topics

import (
	"testing"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

func TestDelayedMessagesKeepTheirOrderOnALinkOfVaryingSpeed(t *testing.T) {
	var offset clockOffset
	dueAt := func(due int64, travelled time.Duration) int64 {
		offset.measure(time.Now().Add(-travelled))
		record := appendMessage(nil, &broker.Message{To: topicOf("news"), DeliverAt: due})
		return readMessage(journal.NewDecoder(record), offset).DeliverAt
	}
	first := dueAt(1000, 200*time.Millisecond)
	if second := dueAt(1001, time.Millisecond); second != first+1 {
		t.Errorf("they are due at %d and %d", first, second)
	}
	if due := dueAt(1002, time.Hour); due < time.Hour.Milliseconds() {
		t.Errorf("after a step of the clock, a message is due at %d", due)
	}
}
