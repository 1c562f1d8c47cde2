package rooms

import (
	"slices"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/internal/roomwire"
)

// web/src/layers/rooms/unordered-route.ts has the same values.
const (
	receiptInterval = 300 * time.Millisecond
	// receiptLife is how long a receipt shows that datagrams arrive.
	receiptLife = 500 * time.Millisecond
	// pauseTime is how long a key must stay unchanged, at least, before its value takes the reliable route too.
	pauseTime = 100 * time.Millisecond
)

// An unorderedRoute sends early copies of a link's unordered values, and says which of them the link may hold back.
// Copies guarantee nothing: the link delivers each value that is not superseded.
type unorderedRoute struct {
	cursor    uint64    // the last batch that was examined for copies
	receiptAt time.Time // when the receiver last confirmed a datagram
	backlog   uint64    // the link has much in flight until this batch is acknowledged
	refused   uint64    // the backlog during which copies failed; more could use up a rate limit before it has passed
	copies    int       // packets of copies that are in flight in the session
	window    pacing.ValueWindow[Transmission]
}

// poll sends the datagrams that are due. It returns the last batch that the link may send, and a packet of copies if
// one is due.
func (u *unorderedRoute) poll(l *link, port layer.Port, self string) (limit uint64, copies *Transmission) {
	if l.log.lastUnordered <= l.settled() {
		return l.log.last, nil
	}
	batches := l.log.unorderedAfter(max(u.cursor, l.acknowledged), l.target)
	if l.id != "" {
		u.sendDatagrams(l, port, self, batches)
	}
	arriving := port.Now().Sub(u.receiptAt) < receiptLife
	switch {
	case arriving || l.acknowledged >= u.backlog || l.acknowledged < u.refused || len(batches) == 0:
		u.cursor = l.log.last
	case u.copies < roomwire.MaxEarlyPackets:
		u.cursor = l.log.last
		u.copies++
		packet := roomwire.Packet{Sender: l.sender, Target: l.target, After: roomwire.EarlyCopies, Batches: batches}
		copies = &Transmission{To: l.id, Packet: packet.Encode(), link: l, isCopy: true}
	}
	switch {
	case u.window.Full(port.Now):
		return l.log.lastOrdered, copies
	case arriving:
		return l.log.due, copies
	}
	return l.log.last, copies
}

func (u *unorderedRoute) sendDatagrams(l *link, port layer.Port, self string, batches []roomwire.Batch) {
	small := slices.DeleteFunc(slices.Clone(batches), func(b roomwire.Batch) bool { return !b.FitsDatagram })
	if len(small) == 0 {
		return
	}
	tag := roomwire.DatagramTag(self, l.id, l.target)
	sent := port.SendDatagrams(runtimeOf(l.id), roomwire.EncodeDatagrams(tag, l.target, small))
	if !sent {
		u.receiptAt = time.Time{}
	}
}

// sending records a packet of the link, and makes it prompt if it is to be timed.
func (u *unorderedRoute) sending(t *Transmission, batches []roomwire.Batch, now func() time.Time) {
	for _, b := range batches {
		switch {
		case !b.Unordered && t.link.bytes+len(t.Packet) > layer.SharedBytes:
			u.backlog = b.Seq
		case b.Unordered && u.window.Timed == nil:
			u.window.Start(t, now(), t.link.packets == 0)
			t.Lazy = false
		}
	}
}

// keysAreUnordered reports whether some batches have a key, and all of those are unordered.
func keysAreUnordered(batches []roomwire.Batch) (some bool) {
	for _, b := range batches {
		if b.Key != "" && !b.Unordered {
			return false
		}
		some = some || b.Unordered
	}
	return some
}
