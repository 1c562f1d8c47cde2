// Package records checks that the records of a state add up to its snapshot. A difference means that a change was not
// marked.
package records

import (
	"bytes"
	"fmt"

	"github.com/hyroute/hyroute/runtime/snapshot"
)

// wholeEvery is the number of records after which a Checker asks for a whole one, as a host does now and then.
const wholeEvery = 211

// checksumSize is the number of bytes at the end of a snapshot that joined records lack.
const checksumSize = 8

// A State is a core, or a part of one.
type State interface {
	Changes(buffer []byte, all bool) []byte
	SnapshotInto(buffer []byte) []byte
}

// A Checker follows the records of one State. The zero value has seen none.
type Checker struct {
	parts snapshot.Parts
	count int

	record, snapshot []byte // reused
}

// Check takes the state's next record, and compares all records so far with the state's snapshot.
func (k *Checker) Check(state State) error {
	k.count++
	k.record = state.Changes(k.record, k.count%wholeEvery == 0)
	err := k.parts.Add(bytes.Clone(k.record))
	if err != nil {
		return err
	}
	k.snapshot = state.SnapshotInto(k.snapshot)
	want := k.snapshot[:len(k.snapshot)-checksumSize]
	if joined := k.parts.Join(); !bytes.Equal(joined, want) {
		return fmt.Errorf("a change was not marked: %d records give %d bytes that differ from the snapshot's %d",
			k.count, len(joined), len(want))
	}
	return nil
}

// Size returns the length of the last snapshot that was compared.
func (k *Checker) Size() int { return len(k.snapshot) }
