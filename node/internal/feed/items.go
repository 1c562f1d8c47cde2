package feed

import (
	"bytes"

	"github.com/hyroute/hyroute/internal/feedwire"
)

// maxKeptHead is the size of the largest head that a feed remembers, in order to omit it from the next item.
const maxKeptHead = 512

// An Item is a topic's message or a log's page, encoded once for all feeds.
type Item struct{ head, tag, body []byte }

// NewItem encodes an item. It does not copy the body.
func NewItem(head, body []byte) *Item {
	return &Item{feedwire.Record(feedwire.Head, head), feedwire.Tag(feedwire.Body, len(body)), body}
}

// Size returns the item's size with its head.
func (i *Item) Size() int { return len(i.head) + len(i.tag) + len(i.body) }

// An ItemWriter puts items into the packets of one feed. A source embeds it.
type ItemWriter struct {
	last     uint64
	position uint64 // that of the next item, unless a record says otherwise
	head     []byte
}

// Welcome implements Source.
func (*ItemWriter) Welcome(number uint64, key []byte) []byte {
	return feedwire.Record(feedwire.Welcome, append(feedwire.Numbers(number), key...))
}

// Write adds an item to a packet. follows is the number of the unsettled item before it in its group, or 0.
func (w *ItemWriter) Write(p *Packet, item *Item, number, follows uint64) {
	w.WriteAt(p, item, number, follows, 0)
}

// WriteAt is Write for an item with a position in a topic's history, or with 0.
func (w *ItemWriter) WriteAt(p *Packet, item *Item, number, follows, position uint64) {
	if number != w.last+1 || follows != 0 || position != w.position {
		numbers := feedwire.Numbers(number, follows)
		if position != 0 {
			numbers = append(numbers, feedwire.Numbers(position)...)
		}
		p.Records = append(p.Records, feedwire.Record(feedwire.Position, numbers))
	}
	w.position = feedwire.NextPosition(position)
	w.last = number
	if !bytes.Equal(item.head, w.head) {
		p.Records = append(p.Records, item.head)
		w.head = item.head
	}
	if len(w.head) > maxKeptHead {
		w.head = nil
	}
	p.Records = append(p.Records, item.tag)
	if len(item.body) > 0 {
		p.Records = append(p.Records, item.body)
	}
}

// Stream returns the random number that tells a feed of items from its predecessors.
func (f *Feed) Stream() uint64 { return f.stream }

// EncodeItems returns a packet of items as a message for the session, and lets go of its records.
func (p *Packet) EncodeItems(owner uint64) []byte {
	header := feedwire.SessionHeader{Owner: owner, Stream: p.feed.stream, Index: p.Index, Prompt: !p.Lazy}
	data := p.AppendTo(header.Encode())
	p.Records = nil
	return data
}
