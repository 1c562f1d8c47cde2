package blobtest

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/hyroute/hyroute/node/internal/storage/blob"
)

// A record is a message in a file, or with sequence 0 the marker of a deletion.
type record struct {
	sequence, marks uint64
	size            int64
	message         []byte
}

type file struct {
	records    []record
	size, live int64
}

// A layout is the files of one copy of a stream, the last of which is being written. It frees space when NATS does.
type layout []file

func (l layout) clone() layout {
	l = slices.Clone(l)
	for i := range l {
		l[i].records = slices.Clip(l[i].records)
	}
	return l
}

func (l layout) size() (total int64) {
	for _, f := range l {
		total += f.size
	}
	return total
}

func (l layout) add(r record) layout {
	if len(l) == 0 || l[len(l)-1].size+r.size > blob.FileSize {
		l = append(l, file{})
	}
	f := &l[len(l)-1]
	f.records = append(f.records, r)
	f.size += r.size
	if r.sequence != 0 {
		f.live += r.size
	}
	return l
}

// find returns the index of the file that has a message, deleted or not, and its size there.
func (l layout) find(sequence uint64) (int, int64) {
	for i, f := range l {
		for _, r := range f.records {
			if r.sequence == sequence {
				return i, r.size
			}
		}
	}
	return -1, 0
}

// rewrite frees a file's deleted messages, if less than half of it is needed.
func (l layout) rewrite(i int, messages map[uint64][]byte) {
	if i == len(l)-1 || 2*l[i].live >= l[i].size {
		return
	}
	kept := file{live: l[i].live}
	for _, r := range l[i].records {
		needed := messages[r.sequence] != nil
		if r.sequence == 0 {
			at, _ := l[:i].find(r.marks)
			needed = at >= 0
		}
		if needed {
			kept.records = append(kept.records, r)
			kept.size += r.size
		}
	}
	l[i] = kept
}

// Files implements blob.Files for a Stream that has Copies.
type Files struct{ *Stream }

// Overhead implements blob.Files.
func (f Files) Overhead() int { return cmp.Or(f.Stream.Overhead, 50) }

// Replicated implements blob.Files.
func (f Files) Replicated() bool { return f.Copies > 1 }

// Size implements blob.Files.
func (f Files) Size(ctx context.Context) (size int64, err error) {
	err = f.do(ctx, "files", func() { size = f.largest().size() })
	return size, err
}

// List implements blob.Files.
func (f Files) List(ctx context.Context) (files []blob.File, err error) {
	err = f.do(ctx, "files", func() { files = f.largest().describe() })
	return files, err
}

// ListCopies implements blob.Files.
func (f Files) ListCopies(ctx context.Context) (copies map[string][]blob.File, total int, err error) {
	copies = map[string][]blob.File{}
	err = f.do(ctx, "files", func() {
		f.largest()
		for n := range f.Copies {
			copies[strconv.Itoa(n)] = f.layouts[n].describe()
		}
	})
	return copies, f.Copies, err
}

// Contains reports whether a file of any copy has these bytes, in a deleted message or another.
func (f Files) Contains(data []byte) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, stored := range slices.Concat(f.layouts[:]...) {
		if slices.ContainsFunc(stored.records, func(r record) bool { return bytes.Contains(r.message, data) }) {
			return true
		}
	}
	return false
}

func (l layout) describe() (files []blob.File) {
	for _, stored := range l {
		described := blob.File{Size: stored.size}
		for _, r := range stored.records {
			if r.sequence != 0 {
				described.First, described.Last = cmp.Or(described.First, r.sequence), r.sequence
				described.MessageBytes += r.size
			}
		}
		files = append(files, described)
	}
	return files
}

// Bytes returns the size of the largest copy.
func (f Files) Bytes() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.largest().size()
}

// Replace rebuilds a copy without its garbage, as happens on a member that has lost its folder.
func (f Files) Replace(copy int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var fresh layout
	for _, stored := range f.layouts[copy] {
		for _, r := range stored.records {
			if f.messages[r.sequence] != nil {
				fresh = fresh.add(r)
			}
		}
	}
	f.layouts[copy] = fresh
}

// largest first does what NATS does at its interval.
func (s *Stream) largest() layout {
	if time.Since(s.rewritten) >= blob.RewriteInterval {
		s.rewritten = time.Now()
		for n, l := range s.layouts {
			for i := range l {
				l.rewrite(i, s.messages)
			}
			s.layouts[n] = slices.DeleteFunc(l, func(f file) bool { return f.size == 0 })
		}
	}
	return slices.MaxFunc(s.layouts[:], func(a, b layout) int { return cmp.Compare(a.size(), b.size()) })
}

func (s *Stream) addToFiles(sequence uint64, message []byte) {
	for n := range s.Copies {
		size := int64(len(message) + Files{s}.Overhead())
		s.layouts[n] = s.layouts[n].add(record{sequence: sequence, size: size, message: s.messages[sequence]})
	}
}

// deleteFromFiles is for a message that has just left s.messages.
func (s *Stream) deleteFromFiles(sequence uint64) {
	for n := range s.Copies {
		l := s.layouts[n].add(record{marks: sequence, size: blob.MarkerSize})
		i, size := l.find(sequence)
		l[i].live -= size
		earlier := func(r record) bool { return r.sequence < sequence && s.messages[r.sequence] != nil }
		if l[i].size > blob.FileSize/2 && slices.ContainsFunc(l[i].records, earlier) {
			l.rewrite(i, s.messages)
		}
		s.layouts[n] = l
	}
}
