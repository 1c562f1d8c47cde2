package host

import (
	"fmt"

	"github.com/hyroute/hyroute/runtime/engine"
)

// frames holds the payloads of the frames received for the current step. The core refers to them by number.
type frames struct {
	first    uint64 // the last number of earlier steps; payloads[0] has the number first+1
	payloads []payload
}

// payload is a slice of received bytes and their origin.
type payload struct {
	bytes []byte
	origin
}

// origin is what the transport verified about a sender.
type origin struct {
	user string
	info []byte
	peer string // the sender's runtime URL; empty for a local or plain message

	encrypted bool // no node could read the bytes
}

// add keeps a payload and returns its number. Numbers are never reused.
func (f *frames) add(p payload) uint64 {
	f.payloads = append(f.payloads, p)
	return f.first + uint64(len(f.payloads))
}

// slice returns the part of a frame's payload that e refers to, or false if the current step has no such frame or
// range.
func (f *frames) slice(e *engine.Hold) (payload, bool) {
	i := e.Frame - f.first - 1
	if i >= uint64(len(f.payloads)) {
		return payload{}, false
	}
	p := f.payloads[i].bytes
	if e.Offset < 0 || e.Length < 0 || e.Offset > len(p) || e.Length > len(p)-e.Offset {
		return payload{}, false
	}
	return payload{p[e.Offset : e.Offset+e.Length : e.Offset+e.Length], f.payloads[i].origin}, true
}

func (f *frames) clear() {
	f.first += uint64(len(f.payloads))
	clear(f.payloads)
	f.payloads = f.payloads[:0]
}

// heldChunks stores received chunks until their message is delivered or dropped. The core limits how many there are.
type heldChunks struct {
	// latest has the newest chunks in order of arrival. It is a fast path: most chunks are delivered in order in the
	// step in which they arrive, and so never enter the map.
	latest []chunk
	taken  int                           // how many of latest were already taken
	chunks map[uint64]map[uint64]payload // by session and number
}

// chunk is a numbered piece of a received message.
type chunk struct {
	session, number uint64
	payload
}

func (h *heldChunks) keep(session, number uint64, p payload) {
	h.latest = append(h.latest, chunk{session, number, p})
}

// next removes and returns the given chunk if it is the first one remaining in latest.
func (h *heldChunks) next(session, number uint64) (payload, bool) {
	if h.taken == len(h.latest) || h.latest[h.taken].session != session || h.latest[h.taken].number != number {
		return payload{}, false
	}
	p := h.latest[h.taken].payload
	h.taken++
	if h.taken == len(h.latest) {
		h.moveToMap()
	}
	return p, true
}

// moveToMap moves the remaining chunks from latest to the map.
func (h *heldChunks) moveToMap() {
	for _, c := range h.latest[h.taken:] {
		chunks := h.chunks[c.session]
		if chunks == nil {
			chunks = map[uint64]payload{}
			if h.chunks == nil {
				h.chunks = map[uint64]map[uint64]payload{}
			}
			h.chunks[c.session] = chunks
		}
		chunks[c.number] = c.payload
	}
	clear(h.latest)
	h.latest = h.latest[:0]
	h.taken = 0
}

// drop frees a session's chunks from first to last, inclusive. It iterates over the range or the map, whichever is
// smaller.
func (h *heldChunks) drop(session, first, last uint64) {
	h.moveToMap()
	chunks := h.chunks[session]
	if last-first >= uint64(len(chunks)) {
		for n := range chunks {
			if n >= first && n <= last {
				delete(chunks, n)
			}
		}
	} else {
		for n := first; n <= last; n++ {
			delete(chunks, n)
		}
	}
	if len(chunks) == 0 {
		delete(h.chunks, session)
	}
}

// take removes the chunks from first to last and joins them into one message. A single chunk is not copied. The message
// counts as encrypted only if all of its chunks were.
func (h *heldChunks) take(session, first, last uint64) (payload, error) {
	if first == last {
		if part, ok := h.next(session, first); ok {
			return part, nil
		}
	}
	h.moveToMap()
	if last < first {
		return payload{}, fmt.Errorf("invalid chunk range %d to %d in session %d", first, last, session)
	}
	chunks := h.chunks[session]
	defer h.drop(session, first, last)
	if first == last {
		if part, ok := chunks[first]; ok {
			return part, nil
		}
	}
	size := 0
	sender := chunks[last].origin
	for n := first; n <= last; n++ {
		part, ok := chunks[n]
		if !ok {
			return payload{}, fmt.Errorf("chunk %d of session %d is missing", n, session)
		}
		size += len(part.bytes)
		sender.encrypted = sender.encrypted && part.encrypted
	}
	whole := make([]byte, 0, size)
	for n := first; n <= last; n++ {
		whole = append(whole, chunks[n].bytes...)
	}
	return payload{whole, sender}, nil
}
