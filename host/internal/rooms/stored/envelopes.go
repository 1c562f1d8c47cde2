package stored

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// envelopes encodes and decodes the entries and snapshots that the node stores. With a secret they are encrypted and
// bound to their numbers, so the node can neither read nor renumber them.
type envelopes struct{ secret *roomwire.Secret }

// sealEntry encrypts an entry if the room has a secret. content is a form byte followed by the value.
func (e envelopes) sealEntry(writer, number uint64, content []byte) []byte {
	if e.secret == nil {
		return content
	}
	return e.secret.Seal(entryContext(writer, number), content)
}

func (e envelopes) openEntry(writer, number uint64, entry []byte) (content []byte, ok bool) {
	if e.secret == nil {
		return entry, true
	}
	return e.secret.Open(entryContext(writer, number), entry)
}

// vouchForHole re-encrypts the first entry of body to declare how many entry numbers directly before it may be missing
// from the log.
func (e envelopes) vouchForHole(writer, number uint64, body []byte, skipped uint64) []byte {
	if e.secret == nil || skipped == 0 {
		return body
	}
	entry, rest, _ := roomwire.CutSized(body)
	content, _ := e.openEntry(writer, number, entry)
	entry = e.secret.SealNumbered(entryContext(writer, number), content, uint32(min(skipped, math.MaxUint32)))
	return append(roomwire.AppendSized(nil, entry), rest...)
}

// skippedBefore returns the count that vouchForHole declared in an entry, or 0. content is the decrypted entry.
func (e envelopes) skippedBefore(writer, number uint64, entry, content []byte) uint64 {
	return uint64(e.secret.NumberOf(entryContext(writer, number), entry, content))
}

func entryContext(writer, number uint64) string { return fmt.Sprintf("entry %d %d", writer, number) }

// proveErasure returns what takes an entry's place when a member erases it. skipped is what the entry declared in
// vouchForHole.
func (e envelopes) proveErasure(writer, number, skipped uint64) []byte {
	return e.secret.Seal(erasureContext(writer, number), binary.BigEndian.AppendUint32(nil, uint32(skipped)))
}

// openProof undoes proveErasure. Without a secret, an erasure needs no proof.
func (e envelopes) openProof(writer, number uint64, proof []byte) (skipped uint64, ok bool) {
	if e.secret == nil {
		return 0, true
	}
	plain, ok := e.secret.Open(erasureContext(writer, number), proof)
	if !ok || len(plain) != 4 {
		return 0, false
	}
	return uint64(binary.BigEndian.Uint32(plain)), true
}

func erasureContext(writer, number uint64) string { return fmt.Sprintf("erased %d %d", writer, number) }

// sealSnapshot encodes a snapshot, and encrypts it if the room has a secret. The included position tells readers which
// later entries the snapshot already contains.
func (e envelopes) sealSnapshot(index uint64, position string, content []byte) []byte {
	plain := append(roomwire.AppendSized(nil, []byte(position)), content...)
	if e.secret == nil {
		return plain
	}
	return e.secret.Seal(fmt.Sprintf("snapshot %d", index), plain)
}

// openSnapshot reverses sealSnapshot. It returns an empty position if the snapshot is unreadable.
func (e envelopes) openSnapshot(index uint64, snapshot []byte) (position string, content []byte) {
	if e.secret != nil {
		snapshot, _ = e.secret.Open(fmt.Sprintf("snapshot %d", index), snapshot)
	}
	text, content, _ := roomwire.CutSized(snapshot)
	return string(text), content
}
