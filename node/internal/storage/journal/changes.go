package journal

import "encoding/binary"

// VisitChanges calls visit with the entry ID and kind of each change in a record. The kind of a deletion is 0.
func VisitChanges(position uint64, record []byte, visit func(id uint64, kind Kind)) error {
	return readChanges(position, record, func(c change) { visit(c.id, c.kind) })
}

// Format is the format of the records that this release writes. It reads all earlier ones.
const Format = 4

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
