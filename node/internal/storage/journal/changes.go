package journal

import "encoding/binary"

// VisitChanges calls visit with the entry ID and kind of each change in a record. The kind of a deletion is 0.
func VisitChanges(position uint64, record []byte, visit func(id uint64, kind Kind)) error {
	return readChanges(position, record, func(c change) { visit(c.id, c.kind) })
}

// Format is the highest format of records that this version reads.
const Format = 4

// firstReleases has the release that introduced each format.
var firstReleases = [Format]string{"0.2.0", "0.3.0", "0.4.0", "0.6.0"}

// OldestRelease returns the oldest release that opens a journal of a format, or "newer" if this version does not.
func OldestRelease(format int) string {
	if format > Format {
		return "newer"
	}
	return firstReleases[format-1]
}

// FormatOf returns the lowest format that has all the kinds in a record.
func FormatOf(record []byte) (format byte) {
	format = 1
	_ = readChanges(0, record, func(c change) { // a malformed record is reported when it is replayed
		format = max(format, c.kind.Format())
	})
	return format
}

// Format returns the lowest format that has the kind.
func (k Kind) Format() byte {
	switch {
	case k >= Erasures:
		return 4
	case k >= OffloadedLog:
		return 3
	case k >= APICall:
		return 2
	}
	return 1
}

// Filter returns the changes of a record that keep accepts. The kind of a deletion is 0.
func Filter(record []byte, keep func(id uint64, kind Kind, data []byte) bool) (kept []byte, err error) {
	rest := record
	err = readChanges(0, record, func(c change) {
		if keep(c.id, c.kind, c.data) {
			kept = append(kept, rest[:c.size]...)
		}
		rest = rest[c.size:]
	})
	return kept, err
}

// AppendChange adds a version of an entry to a record. v may be nil; its encoding follows data.
func AppendChange(record []byte, id uint64, kind Kind, data []byte, v Value) []byte {
	b := append(binary.AppendUvarint(record, id), byte(kind), 0, 0, 0, 0)
	content := len(b)
	b = append(b, data...)
	if v != nil {
		b = v.AppendTo(b)
	}
	binary.BigEndian.PutUint32(b[content-4:], uint32(len(b)-content))
	return b
}
