package roomlog

import (
	"iter"

	"github.com/hyroute/hyroute/node/internal/storage/blob"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// blobOwners lets a blob.Packer move the blobs of offloaded logs. An owner's name is the name of its room.
type blobOwners struct{ store *Store }

// packer returns what compacts the stream's files to free the space of deleted logs.
func (s *Store) packer() blob.Packer {
	policy := s.storage.policy
	return blob.Packer{
		Store: s.storage.blobs, Files: s.offloader.Files, Owners: blobOwners{s}, Turn: s.offloader.turn,
		Copied: func() { policy.observe(StagePacking) },
		Moved:  func() { policy.observe(StagePacked) },
	}
}

func (o blobOwners) Blobs() iter.Seq2[string, blob.Ref] {
	return func(yield func(string, blob.Ref) bool) {
		for room := range o.store.rooms("", "") {
			o.store.mu.Lock()
			r := o.Get(room)
			o.store.mu.Unlock()
			if r.ID != 0 && !yield(room, r) {
				return
			}
		}
	}
}

func (o blobOwners) Change(apply func(blob.Refs)) {
	s := o.store
	s.mu.Lock()
	defer s.mu.Unlock()
	s.storage.journal.Begin()
	defer s.storage.journal.Release()
	apply(o)
}

func (o blobOwners) Get(room string) blob.Ref { return o.store.index.find(room).blob() }

func (o blobOwners) Set(room string, r blob.Ref) {
	s, at := &o.store.storage, o.store.index.find(room)
	entry := at.summary
	if at.log != nil {
		entry = at.log.entry
		at.log.offloaded.blob = r
	} else {
		at.chargeSummary(s, -1)
		defer at.chargeSummary(s, 1)
	}
	x := readSummary(entry.Fields())
	x.blob = r
	s.set(entry, journal.OffloadedLog, x.encode())
}
