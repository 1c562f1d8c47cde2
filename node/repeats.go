package node

import (
	"maps"

	"github.com/hyroute/hyroute/runtime/frame"
)

// A repeatFilter finds frames whose chunks are already on their way to a client. Senders up to 0.5.0 resend whatever a
// slow link has not delivered within a second. Dropping such a frame is safe: if the first copy is of no use to the
// client, the sender resends again, and by then the filter has forgotten it. compat(0.5.0)
type repeatFilter struct{ spans map[stream]*chunkSpan }

// A stream is one direction of a session.
type stream struct {
	from *route
	tag  uint32
}

// A chunkSpan is a run of a stream's chunks. It lasts until its last frame has arrived.
type chunkSpan struct {
	first, end uint64
	held       int   // how many of its frames are not yet sent
	offset     int64 // of the socket, after the last frame that was sent
}

// chunksOf returns the stream of a frame and the range of its chunks, which is empty if the frame has none.
func chunksOf(from *route, f []byte) (s stream, first, end uint64) {
	h, _, err := frame.ReadRelayed(f)
	if err != nil {
		return stream{}, 0, 0
	}
	if h.Long {
		h.Tag = frame.Tag(h.Hello.Src, h.Hello.Dst)
	}
	return stream{from, h.Tag}, h.First, h.First + uint64(len(h.Chunks))
}

// hold records a frame that is about to be sent. The caller passes the offset to the result's sent method afterwards.
func (r *repeatFilter) hold(from *route, f []byte) *chunkSpan {
	s, first, end := chunksOf(from, f)
	if first == end {
		return nil
	}
	span := r.spans[s]
	if span == nil || first < span.first || first > span.end {
		span = &chunkSpan{first: first}
		if r.spans == nil {
			r.spans = map[stream]*chunkSpan{}
		}
		r.spans[s] = span
	}
	span.end = max(span.end, end)
	span.held++
	return span
}

// sent records that one of the span's frames was sent, and ends at offset. The span may be nil.
func (s *chunkSpan) sent(offset int64) {
	if s != nil {
		s.held--
		s.offset = offset
	}
}

// covers reports whether a frame has chunks, and all of them are on their way.
func (r *repeatFilter) covers(from *route, f []byte) bool {
	if len(r.spans) == 0 {
		return false
	}
	s, first, end := chunksOf(from, f)
	span := r.spans[s]
	return span != nil && first < end && span.first <= first && end <= span.end
}

// arrived forgets the spans that end before an offset.
func (r *repeatFilter) arrived(offset int64) {
	maps.DeleteFunc(r.spans, func(_ stream, s *chunkSpan) bool { return s.held == 0 && s.offset <= offset })
}
