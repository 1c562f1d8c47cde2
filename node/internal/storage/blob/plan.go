package blob

import (
	"cmp"
	"iter"
	"slices"
	"sort"
)

const (
	minGain   = 8 << 10
	planBytes = 64 << 20
	planParts = 1 << 15
)

// A part is one message of a blob.
type part struct {
	owner    string
	blob     uint64
	index    int
	sequence uint64
	size     int64 // in a file
}

// A usedFile is a File with the size and number of its live parts.
type usedFile struct {
	File
	live  int64
	count int
	parts []part // only of the files in a plan
}

// gain is what writing the file again would free.
func (f *usedFile) gain() int64 { return max(f.MessageBytes-f.live, 0) }

// sparse reports whether NATS writes the file again by itself.
func (f *usedFile) sparse() bool { return 2*f.live < f.Size }

// worthwhile reports whether moving the file's parts frees more than their markers take.
func (f *usedFile) worthwhile() bool { return f.gain() >= minGain+int64(f.count)*MarkerSize }

// beyondHalf returns the parts that must move for the file to become sparse. It picks the last parts, because NATS
// rewrites a file at once only if a deletion leaves the first message in place.
func (f *usedFile) beyondHalf() []part {
	from := len(f.parts)
	for left := f.live; from > 0 && 2*left >= f.Size; left -= f.parts[from].size {
		from--
	}
	return f.parts[from:]
}

// A survey says how much of each file is needed.
type survey struct {
	files []*usedFile // those with messages
	last  *usedFile   // the file that is being written; nil if it has no message
	parts iter.Seq[part]
}

func newSurvey(files []File, parts iter.Seq[part]) *survey {
	s := &survey{parts: parts}
	for _, f := range files {
		s.last = nil
		if f.First != 0 {
			s.last = &usedFile{File: f}
			s.files = append(s.files, s.last)
		}
	}
	for p := range parts {
		if f := s.find(p.sequence); f != nil {
			f.live += p.size
			f.count++
		}
	}
	return s
}

func (s *survey) find(sequence uint64) *usedFile {
	i := sort.Search(len(s.files), func(i int) bool { return s.files[i].Last >= sequence })
	if i == len(s.files) || s.files[i].First > sequence {
		return nil
	}
	return s.files[i]
}

// end returns the last sequence.
func (s *survey) end() uint64 {
	if len(s.files) == 0 {
		return 0
	}
	return s.files[len(s.files)-1].Last
}

// waste returns the bytes of deleted messages, except those that NATS will free by itself.
func (s *survey) waste() (total int64) {
	for _, f := range s.files {
		if f == s.last || !f.sparse() {
			total += f.gain()
		}
	}
	return total
}

// plan returns files whose compaction frees about the given number of bytes, the cheapest first. No returned file
// begins after the sequence limit.
func (s *survey) plan(bytes int64, limit uint64, movable func(part) bool) []*usedFile {
	candidates := slices.DeleteFunc(slices.Clone(s.files), func(f *usedFile) bool {
		return f == s.last || f.First > limit || f.sparse() || !f.worthwhile()
	})
	slices.SortStableFunc(candidates, func(a, b *usedFile) int { return cmp.Compare(a.live*b.gain(), b.live*a.gain()) })
	chosen := map[*usedFile]bool{}
	size := int64(0)
	count := 0
	for _, f := range candidates {
		if bytes <= 0 || size >= planBytes || count >= planParts {
			break
		}
		chosen[f] = true
		bytes -= f.gain()
		size += f.live
		count += f.count
	}
	if len(chosen) == 0 {
		return nil
	}
	for p := range s.parts {
		if f := s.find(p.sequence); chosen[f] && movable(p) {
			f.parts = append(f.parts, p)
		}
	}
	for f := range chosen {
		slices.SortFunc(f.parts, func(a, b part) int { return cmp.Compare(a.sequence, b.sequence) })
	}
	return candidates[:len(chosen)]
}
