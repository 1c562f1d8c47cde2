package streams

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

// BlockSize is the unit in which the two ends compare what they have.
const BlockSize = 256 << 10

type blockHash = [sha256.Size]byte

// A blockHasher hashes the blocks of a source in order.
type blockHasher struct {
	source       io.ReaderAt
	size, offset int64
	block        []byte // the most recently hashed block
}

// next returns the hash of the next block, or io.EOF if the source is shorter than size.
func (h *blockHasher) next() (blockHash, error) {
	if h.block == nil {
		h.block = make([]byte, min(BlockSize, h.size))
	}
	h.block = h.block[:min(BlockSize, h.size-h.offset)]
	if n, err := h.source.ReadAt(h.block, h.offset); n < len(h.block) {
		return blockHash{}, err
	}
	h.offset += int64(len(h.block))
	return sha256.Sum256(h.block), nil
}

// A Resumer finds out how much of an offered stream the receiver has already.
type Resumer struct {
	stream    *Incoming
	roundTrip time.Duration

	mu     sync.Mutex
	asked  int64       // the offset up to which the sender was asked for hashes
	hashed int64       // the offset up to which hashes have arrived
	hashes []blockHash // received, and not yet compared
}

// Key returns the key that identifies the stream's partial file. It waits for the sender's hash of the first block. The
// key is empty if the stream is not resumable, has only one block, or has already been accepted.
func (r *Resumer) Key() (string, error) {
	s := r.stream
	if !s.Offer.Resumable || s.Offer.Length() <= BlockSize || s.accepted() {
		return "", nil
	}
	start := s.link.owner.port.Now()
	r.ask(1) // any offset within the first block
	first, err := r.peek()
	if err != nil {
		return "", err
	}
	r.roundTrip = s.link.owner.port.Now().Sub(start)
	key := sha256.Sum256(fmt.Appendf(first[:], "%d %d %s%s", s.Offer.Length(), len(s.User), s.User, s.Offer.Name))
	return hex.EncodeToString(key[:16]), nil
}

// Resume compares the stored bytes with the sender's, returns the length of the leading blocks that are equal, and
// makes Read start after them. A stored block that cannot be read counts as different. Resume adds the equal blocks to
// kept, with which the finished file is verified. Call it only after Key has returned a key.
func (r *Resumer) Resume(stored io.ReaderAt, length int64, kept *Checksums) (equal int64, err error) {
	size := r.stream.Offer.Length()
	length = min(length, size)
	if length < size {
		length -= length % BlockSize
	}
	if length > BlockSize {
		r.ask(length)
	}
	for own := (blockHasher{source: stored, size: length}); equal < length; equal = own.offset {
		ours, unreadable := own.next()
		theirs, err := r.peek()
		if err != nil {
			return 0, err
		}
		if unreadable != nil || ours != theirs {
			break
		}
		kept.Add(own.block)
		r.mu.Lock()
		r.hashes = r.hashes[1:]
		r.mu.Unlock()
	}
	r.stream.startAt(equal, r.roundTrip)
	return equal, nil
}

// ask requests the hashes of all blocks that begin below offset.
func (r *Resumer) ask(offset int64) {
	r.mu.Lock()
	r.asked = offset
	r.mu.Unlock()
	r.stream.link.send(Packet{Kind: KindCheck, Offset: offset}, nil, nil)
}

// peek waits for the sender's hash of the next block.
func (r *Resumer) peek() (blockHash, error) {
	ctx := r.stream.link.ctx
	for ctx.Err() == nil {
		r.mu.Lock()
		hashes := r.hashes
		r.mu.Unlock()
		if len(hashes) > 0 {
			return hashes[0], nil
		}
		r.stream.arrived.wait(ctx)
	}
	return blockHash{}, context.Cause(ctx)
}

func (r *Resumer) receive(p Packet) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.stream
	if r.hashed >= r.asked || p.Offset != min(r.hashed+BlockSize, s.Offer.Length()) || len(p.Body) != sha256.Size {
		s.link.fail("protocol", errors.New("an unexpected hash"))
		return
	}
	r.hashed = p.Offset
	r.hashes = append(r.hashes, blockHash(p.Body))
	s.arrived.signal()
}

// A resumeWindow limits the credit of a resumable stream to a small multiple of the bandwidth-delay product. If the
// receiver is killed, all bytes within its credit must be sent again, so excess credit wastes bandwidth.
type resumeWindow struct {
	roundTrip time.Duration
	size      int64
	since     time.Time
	read      int64 // bytes read in the interval that began at since
}

// update counts bytes that were read, and returns the window.
func (w *resumeWindow) update(now time.Time, read int) int64 {
	const roundTrips, minInterval = 3, 50 * time.Millisecond
	w.read += int64(read)
	if elapsed := now.Sub(w.since); elapsed >= max(w.roundTrip, minInterval) {
		needed := int64(roundTrips * float64(w.read) * float64(w.roundTrip) / float64(elapsed))
		w.size = min(max(FirstWindow, needed, w.size*3/4), maxWindow)
		w.since = now
		w.read = 0
	}
	return w.size
}
