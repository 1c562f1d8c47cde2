package journal

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
)

// An Item is the content of a paged entry.
type Item struct {
	Ref
	data []byte
}

// Fields returns a Decoder for the content.
func (x Item) Fields() *Decoder { return &Decoder{rest: x.data} }

// Read visits messages or room log blocks in the order of ids, and may skip deleted ones. It waits for the log, so the
// caller must hold no lock and have no open group. An error means that the journal has stopped.
func (j *Journal) Read(ids []uint64, visit func(Item)) error {
	var changes []change
	for _, id := range ids {
		i, found := searchChanges(changes, id)
		if !found {
			var err error
			if changes, err = j.segmentWith(id); err != nil {
				return err
			}
			i, found = searchChanges(changes, id)
		}
		// The data is copied, so that one entry does not keep its whole segment in memory.
		if found {
			visit(Item{Ref{id, changes[i].size}, bytes.Clone(changes[i].data)})
		}
	}
	return nil
}

// segmentWith reads the segment that has an entry. It returns nothing if the entry is deleted.
func (j *Journal) segmentWith(id uint64) ([]change, error) {
	for synced := (*segment)(nil); ; {
		s, stored := j.locate(id)
		if s == nil {
			return nil, j.Err()
		}
		if stored.unstored && s != synced {
			if err := j.Sync(); err != nil {
				return nil, err
			}
			synced = s
			continue
		}
		changes, err := j.segments.read(j.ctx, stored.first, stored.last)
		if _, found := searchChanges(changes, id); found {
			return changes, nil
		}
		// If the entry is no longer in s, it was moved or deleted and s may have been trimmed, which is no damage.
		if now, _ := j.locate(id); now == s {
			j.Fail(cmp.Or(err, errIncomplete(stored.first)))
			return nil, j.Err()
		}
	}
}

func errIncomplete(position uint64) error {
	return fmt.Errorf("%w: an entry is missing from the records at %d", ErrDamaged, position)
}

// locate returns an entry's segment, and a copy of the segment that can be read without the lock.
func (j *Journal) locate(id uint64) (s *segment, now segment) {
	j.mu.Lock()
	defer j.mu.Unlock()
	s = j.table.index.find(id).segment
	if s != nil {
		now = *s
	}
	return s, now
}

// Recover visits the replayed paged entries of a kind, one segment at a time. Their content is valid only during the
// visit. The caller retains the entries that it needs, changes none, and then calls EndRecovery.
func (j *Journal) Recover(kind Kind, visit func([]Item) error) error {
	var all []*segment
	j.mu.Lock()
	for s := j.table.oldest; s != nil; s = s.next {
		if s.paged > 0 {
			all = append(all, s)
		}
	}
	j.mu.Unlock()
	for _, s := range all {
		items, err := j.itemsOf(s, kind)
		if err == nil {
			err = visit(items)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (j *Journal) itemsOf(s *segment, kind Kind) (items []Item, err error) {
	j.mu.Lock()
	first, last := s.first, s.last
	j.mu.Unlock()
	changes, size, err := readSegment(j.ctx, j.log, first, last)
	if err != nil {
		return nil, err
	}
	j.segments.add(first, last, changes, size)
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, c := range changes {
		if c.kind == kind && j.table.index.find(c.id).segment == s {
			items = append(items, Item{Ref{c.id, c.size}, c.data})
		}
	}
	return items, nil
}

func searchChanges(changes []change, id uint64) (int, bool) {
	return slices.BinarySearchFunc(changes, id, func(c change, id uint64) int { return cmp.Compare(c.id, id) })
}

// readSegment returns the last version of each paged entry in a run of records, in the order of their IDs.
func readSegment(ctx context.Context, log Log, first, last uint64) (changes []change, size int, err error) {
	err = log.Read(ctx, first, last, func(position uint64, record []byte) error {
		size += len(record)
		return readChanges(position, record, func(c change) {
			if c.kind.paged() {
				changes = append(changes, c)
			}
		})
	})
	if err != nil {
		return nil, 0, err
	}
	slices.SortStableFunc(changes, func(a, b change) int { return cmp.Compare(a.id, b.id) })
	latest := changes[:0]
	for i, c := range changes {
		if i+1 == len(changes) || changes[i+1].id != c.id {
			latest = append(latest, c)
		}
	}
	return latest, size, nil
}

// A segmentCache keeps the messages of the most recently read segments, because a reader usually continues where it
// stopped, and the subscribers of a topic read the same segments.
type segmentCache struct {
	log      Log
	capacity int // in bytes; the last segment is kept whatever its size

	mu     sync.Mutex
	recent []cachedSegment // oldest first
	size   int
}

type cachedSegment struct {
	first, last uint64
	changes     []change
	size        int
}

func (c *segmentCache) read(ctx context.Context, first, last uint64) ([]change, error) {
	c.mu.Lock()
	i := slices.IndexFunc(c.recent, func(s cachedSegment) bool { return s.first == first && s.last == last })
	if i >= 0 {
		defer c.mu.Unlock()
		return c.recent[i].changes, nil
	}
	c.mu.Unlock()
	changes, size, err := readSegment(ctx, c.log, first, last)
	if err != nil {
		return nil, err
	}
	return c.add(first, last, changes, size), nil
}

// add caches and returns a segment's changes, except for deliveries. size is the size of the segment's records.
func (c *segmentCache) add(first, last uint64, changes []change, size int) (messages []change) {
	const overhead = 64 // of a change or cachedSegment
	needed := 0
	for _, x := range changes {
		if x.kind != Delivery {
			messages = append(messages, x)
			needed += len(x.data)
		}
	}
	// Copy the messages if they are a small part of the records, as when a message has many subscriptions.
	if needed < size/2 {
		size = needed
		for i := range messages {
			messages[i].data = bytes.Clone(messages[i].data)
		}
	}
	size += overhead * (1 + len(messages))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recent = append(c.recent, cachedSegment{first, last, messages, size})
	for c.size += size; c.size > c.capacity && len(c.recent) > 1; c.recent = slices.Delete(c.recent, 0, 1) {
		c.size -= c.recent[0].size
	}
	return messages
}
