package rooms

import (
	"cmp"
	"maps"
	"slices"
	"sort"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/runtime/message"
)

const (
	// batchSize is small enough for the node to write a batch, which it cannot split, straight to any socket.
	batchSize     = 6000
	packetSize    = 200_000
	batchOverhead = 256
)

// A sendLog keeps a member's own batches until all recipients have them, so that any route can resend them.
type sendLog struct {
	sealer   *roomwire.Sealer // nil in a room without a secret
	everyone recipient

	batches []ownBatch
	latest  map[roomwire.Slot]uint64
	// tombstones holds the last dropped batch, without its body, for each value of To. A recipient that has not
	// received that batch has missed messages.
	tombstones map[uint64]ownBatch

	last              uint64
	open              bool   // the last batch can take more messages
	reached           uint64 // the highest batch that any member has
	dropped           uint64
	bytes             int
	unreached         int // bytes in the batches after reached
	unreachedMessages int
	maxMessages       int // in one batch; 0: no limit

	lastOrdered, lastUnordered uint64
	due                        uint64 // no batch up to this one is left to datagrams
}

// A Head says for whom a message is, and how it is delivered.
type Head struct {
	To        uint64 // a member's number, or 0 for all
	Key       string // of a latest value
	Unordered bool
	asHost    bool
}

// A recipient is one member, or with an empty id all of them.
type recipient struct {
	id       string
	position uint64 // the number of batches without a key that were addressed to the recipient
}

// An ownBatch is a batch of this member, with the data needed to encrypt it. It is encrypted when it is first sent.
type ownBatch struct {
	roomwire.Batch
	roomwire.Place
	sealed bool
}

func sizeOf(b *roomwire.Batch) int { return len(b.Body) + batchOverhead }

func (l *sendLog) add(view uint64, head Head, to *recipient, counts []byte, form message.Form, value []byte) {
	slot := roomwire.Slot{To: head.To, Key: head.Key}
	if !l.fits(view, slot, to, len(value)) {
		l.begin(view, slot, to, counts)
	}
	b := &l.batches[len(l.batches)-1]
	b.Unordered = head.Unordered && len(value) <= roomwire.MaxUnordered
	b.FitsDatagram = b.Unordered && len(value)+len(b.Key) <= roomwire.MaxDatagramValue
	if b.Unordered {
		l.lastUnordered = b.Seq
	} else {
		l.lastOrdered = b.Seq
	}
	if !b.FitsDatagram {
		l.due = b.Seq
	}
	body := roomwire.AppendMessage(b.Body, form, value)
	growth := len(body) - len(b.Body)
	b.Body = body
	l.bytes += growth
	l.unreached += growth
	b.Messages++
	l.unreachedMessages++
	for l.bytes > roomwire.MaxBacklog {
		l.drop(l.batches[0].Seq)
	}
}

// addCheckpoint adds a batch that has only counts.
func (l *sendLog) addCheckpoint(view, number uint64, to *recipient, counts []byte) {
	l.begin(view, roomwire.Slot{To: number}, to, counts)
	l.open = false
}

func (l *sendLog) begin(view uint64, slot roomwire.Slot, to *recipient, counts []byte) {
	l.last++
	l.open = slot.Key == ""
	l.bytes += batchOverhead
	l.unreached += batchOverhead
	l.batches = append(l.batches, ownBatch{
		Batch: roomwire.Batch{Seq: l.last, View: view, To: slot.To, Key: slot.Key},
		Place: roomwire.Place{Recipient: to.id, Position: to.position, Counts: counts},
	})
	if slot.Key != "" {
		l.supersede(slot)
	} else {
		to.position++
	}
}

func (l *sendLog) fits(view uint64, slot roomwire.Slot, to *recipient, size int) bool {
	if !l.open || l.reached == l.last {
		return false
	}
	b := &l.batches[len(l.batches)-1]
	return b.View == view && b.Slot() == slot && b.Recipient == to.id && len(b.Body)+size <= batchSize &&
		(l.maxMessages == 0 || b.Messages < l.maxMessages)
}

func (l *sendLog) supersede(slot roomwire.Slot) {
	old := l.latest[slot]
	l.latest[slot] = l.last
	if old == 0 {
		return
	}
	i := l.indexAfter(old - 1)
	size := sizeOf(&l.batches[i].Batch)
	l.bytes -= size
	if old > l.reached {
		l.unreached -= size
		l.unreachedMessages -= l.batches[i].Messages
	}
	l.batches = slices.Delete(l.batches, i, i+1)
}

// unorderedAfter returns the unordered batches after cursor that are for member, or with 0 for anyone.
func (l *sendLog) unorderedAfter(cursor, member uint64) (batches []roomwire.Batch) {
	for i := l.indexAfter(cursor); i < len(l.batches); i++ {
		if b := &l.batches[i]; b.Unordered && (member == 0 || b.IsFor(member)) {
			l.sealKept(b)
			batches = append(batches, b.Batch)
		}
	}
	return batches
}

// packetBounds are the bytes and messages from which a packet takes no more batches. 0 means no bound.
type packetBounds struct{ size, messages int }

func (b packetBounds) reached(size, messages int) bool {
	return b.size > 0 && size >= b.size || b.messages > 0 && messages >= b.messages
}

// read returns up to one packet of the batches after cursor and up to limit that are for member, or with 0 for anyone.
// next is the new cursor.
func (l *sendLog) read(cursor, limit, member uint64, bounds packetBounds) (batches []roomwire.Batch, next uint64) {
	wanted := func(b *ownBatch) bool { return b.Seq > cursor && (member == 0 || b.IsFor(member)) }
	if cursor < l.dropped {
		for _, b := range l.tombstones {
			if wanted(&b) {
				l.seal(&b)
				batches = append(batches, b.Batch)
			}
		}
		slices.SortFunc(batches, func(a, b roomwire.Batch) int { return cmp.Compare(a.Seq, b.Seq) })
	}
	size := 0
	messages := 0
	for i := l.indexAfter(cursor); i < len(l.batches); i++ {
		b := &l.batches[i]
		if b.Seq > limit || bounds.reached(size, messages) {
			return batches, b.Seq - 1
		}
		if !wanted(b) {
			continue
		}
		l.sealKept(b)
		batches = append(batches, b.Batch)
		size += sizeOf(&b.Batch)
		messages += b.Messages
	}
	l.open = false
	return batches, l.last
}

// sealKept is seal for a batch whose size counts.
func (l *sendLog) sealKept(b *ownBatch) {
	growth := l.seal(b)
	l.bytes += growth
	if b.Seq > l.reached {
		l.unreached += growth
	}
}

// seal encrypts a batch if the room has a secret and the batch is still plaintext. It returns the growth in bytes.
func (l *sendLog) seal(b *ownBatch) (growth int) {
	if l.sealer == nil || b.sealed {
		return 0
	}
	plain := len(b.Body)
	b.Body = l.sealer.Batch(&b.Batch, b.Place)
	b.sealed = true
	return len(b.Body) - plain
}

// forget deletes the tombstones of the recipients for which gone returns true.
func (l *sendLog) forget(gone func(to uint64) bool) {
	maps.DeleteFunc(l.tombstones, func(to uint64, _ ownBatch) bool { return gone(to) })
}

// hasUnreached reports whether a batch with this To is among those that no member has yet.
func (l *sendLog) hasUnreached(to uint64) bool {
	return slices.ContainsFunc(l.batches[l.indexAfter(l.reached):], func(b ownBatch) bool { return b.To == to })
}

// reach records that some member has received the batches up to seq.
func (l *sendLog) reach(seq uint64) {
	if seq <= l.reached {
		return
	}
	for _, b := range l.batches[l.indexAfter(l.reached):l.indexAfter(seq)] {
		l.unreached -= sizeOf(&b.Batch)
		l.unreachedMessages -= b.Messages
	}
	l.reached = min(seq, l.last)
}

// drop removes the batches up to and including seq, and leaves tombstones for them.
func (l *sendLog) drop(seq uint64) {
	l.reach(seq)
	count := l.indexAfter(seq)
	for _, b := range l.batches[:count] {
		l.bytes, l.dropped = l.bytes-sizeOf(&b.Batch), b.Seq
		head := roomwire.Batch{Seq: b.Seq, View: b.View, To: b.To}
		l.tombstones[b.To] = ownBatch{Batch: head, Place: roomwire.Place{Recipient: b.Recipient, Position: b.Position}}
		delete(l.latest, b.Slot())
	}
	clear(l.batches[:count])
	l.batches = l.batches[count:]
}

func (l *sendLog) indexAfter(seq uint64) int {
	return sort.Search(len(l.batches), func(i int) bool { return l.batches[i].Seq > seq })
}
