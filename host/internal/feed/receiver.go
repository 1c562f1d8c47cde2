package feed

import (
	"bytes"
	"encoding/json"
	"sync"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/internal/feedwire"
)

// An Item is a topic's message or a log's page. H is the type of its head.
type Item[H any] struct {
	Number, Follows uint64
	Position        uint64 // in a topic's history, or 0
	Head            *H     // may be shared with other items
	Body            []byte
}

func (i *Item[H]) readNumbers(content []byte) error {
	i.Position = 0
	rest, err := feedwire.ReadNumbers(content, &i.Number, &i.Follows)
	if len(rest) > 0 {
		_, err = feedwire.ReadNumbers(rest, &i.Position)
	}
	return err
}

// A Packet is a part of a feed of items.
type Packet[H any] struct {
	Items         []Item[H] // none if the session has repeated the packet
	Owner, Stream uint64
	Next          uint64 // the index of the first packet that has not arrived
	Receipt       Receipt
}

// A Receiver decodes a feed of items. It is safe for concurrent use.
type Receiver[H any] struct {
	Port layer.Port
	// Take gets the packets in order, and must report their receipts. It must not block or call the Receiver.
	Take func(Packet[H])

	mu                  sync.Mutex
	socket              *Socket
	owner, stream, next uint64
	item                Item[H] // the next one, without its body
	closed              bool
}

// Receive takes a packet from the session. The first packet of a feed ends the previous feed.
func (r *Receiver[H]) Receive(header feedwire.SessionHeader, records []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if header.Index == 0 && header.Stream != r.stream {
		r.owner = header.Owner
		r.stream = header.Stream
		r.next = 0
		r.item = Item[H]{Number: 1, Head: new(H)}
	}
	if r.closed || r.stream == 0 || header.Stream != r.stream {
		return
	}
	receipt := Receipt{Header: feedwire.Header{Index: header.Index, Prompt: header.Prompt}}
	if header.Index == r.next {
		r.apply(records, receipt)
	} else {
		r.pass(nil, receipt)
	}
}

// Apply implements Listener.
func (r *Receiver[H]) Apply(via *Socket, records []byte, receipt Receipt) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if via == r.socket && receipt.Index == r.next {
		r.apply(records, receipt)
	}
}

// KeyExpired implements Listener. The node has ended that key before, and sends a new one with the next item.
func (r *Receiver[H]) KeyExpired(s *Socket) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s == r.socket {
		r.listen(0, nil)
	}
}

// Close ends this feed and all later ones.
func (r *Receiver[H]) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	r.listen(0, nil)
}

func (r *Receiver[H]) listen(number uint64, key []byte) {
	r.socket.Close()
	r.socket = Listen(r.Port, number, key, r)
}

func (r *Receiver[H]) apply(records []byte, receipt Receipt) {
	items, err := r.decode(records, receipt.OnSocket())
	if err == nil {
		r.next++
		r.pass(items, receipt)
	}
}

func (r *Receiver[H]) pass(items []Item[H], receipt Receipt) {
	r.Take(Packet[H]{Items: items, Owner: r.owner, Stream: r.stream, Next: r.next, Receipt: receipt})
}

func (r *Receiver[H]) decode(records []byte, onSocket bool) (items []Item[H], err error) {
	item := r.item
	items = make([]Item[H], 0, countItems(records))
	for len(records) > 0 {
		kind, content, rest, err := feedwire.ReadRecord(records)
		switch {
		case err != nil:
		case kind == feedwire.Head:
			item.Head = new(H)
			err = json.Unmarshal(content, item.Head)
		case kind == feedwire.Position:
			err = item.readNumbers(content)
		case kind == feedwire.Body:
			item.Body = bytes.Clone(content)
			items = append(items, item)
			item = Item[H]{Number: item.Number + 1, Position: feedwire.NextPosition(item.Position), Head: item.Head}
		case !onSocket:
			err = r.welcome(content)
		}
		if err != nil {
			return nil, err
		}
		records = rest
	}
	r.item = item
	return items, nil
}

func countItems(records []byte) (count int) {
	for len(records) > 0 {
		kind, _, rest, _ := feedwire.ReadRecord(records) // nothing remains after an error
		if kind == feedwire.Body {
			count++
		}
		records = rest
	}
	return count
}

func (r *Receiver[H]) welcome(content []byte) error {
	var number uint64
	key, err := feedwire.ReadNumbers(content, &number)
	r.listen(number, key)
	return err
}
