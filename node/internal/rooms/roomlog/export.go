package roomlog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hyroute/hyroute/node/internal/storage/blob"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// An Exporter converts a journal's records into those that it would have if no log had been offloaded, so that an
// archive is self-contained. Pass all records to Scan, then all to Filter, and then call Finish.
type Exporter struct {
	summaries map[uint64][]byte // by journal entry ID
	blocks    map[uint64]bool   // the IDs of the blocks that were not deleted
	lastID    uint64
}

func aboutBlobs(kind journal.Kind) bool {
	return kind == journal.OffloadedLog || kind == journal.BlobMark || kind == journal.BlobGarbage
}

// Scan finds the offloaded logs.
func (x *Exporter) Scan(record []byte) error {
	if x.summaries == nil {
		x.summaries = map[uint64][]byte{}
		x.blocks = map[uint64]bool{}
	}
	_, err := journal.Filter(record, func(id uint64, kind journal.Kind, data []byte) bool {
		x.lastID = max(x.lastID, id)
		delete(x.summaries, id)
		delete(x.blocks, id)
		if kind == journal.RoomBlock {
			x.blocks[id] = true
		}
		if kind == journal.OffloadedLog {
			x.summaries[id] = slices.Clone(data)
		}
		return false
	})
	return err
}

// Filter passes a record to visit without the entries about blobs, without blocks left by an interrupted copy of an
// offloaded log, and without deleted blocks, which hold removed entries.
func (x *Exporter) Filter(record []byte, visit func(record []byte) error) error {
	kept, err := journal.Filter(record, func(id uint64, kind journal.Kind, data []byte) bool {
		if kind == journal.RoomBlock {
			return x.blocks[id] && x.summaries[journal.NewDecoder(data).Uint()] == nil
		}
		if kind == journal.RoomLog {
			return readLog(nil, journal.NewDecoder(data)).room != markerRoom // an archive needs no scrub
		}
		return !aboutBlobs(kind)
	})
	if err != nil || len(kept) == 0 {
		return err
	}
	return visit(kept)
}

// Finish reads the offloaded logs from their blobs, and passes them to visit as journal records.
func (x *Exporter) Finish(read BlobReader, visit func(record []byte) error) error {
	for _, id := range slices.Sorted(maps.Keys(x.summaries)) {
		d := journal.NewDecoder(x.summaries[id])
		stored := readSummary(d)
		err := d.Err()
		if err == nil && stored.Room != markerRoom {
			err = x.export(id, stored, read, visit)
		}
		if err != nil {
			return fmt.Errorf("the log of the room %q: %w", stored.Room, err)
		}
	}
	return nil
}

// A BlobReader returns a range of a blob.
type BlobReader func(from blob.Ref, offset, size int) ([]byte, error)

func (x *Exporter) export(id uint64, stored summary, read BlobReader, visit func([]byte) error) error {
	var window []byte // the range of the blob that was read last
	start := 0
	at := func(offset, size int) (_ []byte, err error) {
		if offset+size > start+len(window) {
			ahead := min(4*copyBytes, stored.blob.Size-offset)
			if window, err = read(stored.blob, offset, max(size, ahead)); err != nil {
				return nil, err
			}
			start = offset
		}
		return window[offset-start:][:size], nil
	}
	header, err := at(0, stored.headerSize)
	if err != nil {
		return err
	}
	l, err := readHeader(&storage{}, stored, header)
	if err != nil {
		return err
	}
	var record []byte
	for b, value := range l.values(id) {
		data, err := at(b.offset, b.size)
		if err != nil {
			return err
		}
		x.lastID++
		b.ref.ID, record = x.lastID, journal.AppendChange(record, x.lastID, journal.RoomBlock, nil, value(data))
		if len(record) >= copyBytes {
			if err := visit(record); err != nil {
				return err
			}
			record = nil
		}
	}
	for writer, w := range l.writers {
		if w.index <= l.start {
			x.lastID++
			record = journal.AppendChange(record, x.lastID, journal.RoomWriter, encodeWriter(id, writer, w), nil)
		}
	}
	return visit(journal.AppendChange(record, id, journal.RoomLog, encodeLog(l), nil))
}
