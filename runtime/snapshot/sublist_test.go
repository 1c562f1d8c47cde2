package snapshot

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

// tree has two slices of trees, with a field before, between and after them.
type tree struct {
	fields   [3]uint64
	children [2][]*tree
	changes  [2]Sublist
	key      uint64
}

func (t *tree) write(c *Codec) {
	c.NoteKey(&t.key)
	for i := range t.children {
		c.Uint64(&t.fields[i])
		LongSlice(c, &t.changes[i], &t.children[i], func(child **tree) { (*child).write(c) })
	}
	c.Uint64(&t.fields[2])
}

func (t *tree) change(draw *rand.Rand, depth int) {
	side := draw.IntN(2)
	list, changes := &t.children[side], &t.changes[side]
	i := draw.IntN(len(*list) + 1)
	switch n := draw.IntN(20); {
	case n < 2 || depth == 0:
		t.fields[draw.IntN(3)] = draw.Uint64N(300)
	case n < 6 || i == len(*list):
		for range draw.IntN(2 * maxInline) {
			*list = append(*list, &tree{fields: [3]uint64{draw.Uint64N(300)}})
		}
	case n < 9:
		end := i + draw.IntN(len(*list)-i+1)
		changes.Remove(i, end)
		*list = slices.Delete(*list, i, end)
	case n < 10:
		slices.Reverse(*list)
		*changes = Sublist{}
	default:
		child := (*list)[i]
		child.change(draw, depth-1)
		[]func(){func() { changes.Mark(i) }, func() { changes.MarkKey(child.key) }, changes.MarkAll}[draw.IntN(3)]()
		changes.MarkKey(t.key) // a key of another list
	}
}

// treeHistory returns records, and the snapshot after each.
func treeHistory(seed uint64, length int) (records, snapshots [][]byte) {
	draw := rand.New(rand.NewPCG(seed, 1))
	var series Series
	var root tree
	for range length {
		for range draw.IntN(10) {
			root.change(draw, 3)
		}
		c := Writer()
		root.write(c)
		snapshots = append(snapshots, c.Bytes())
		records = append(records, series.Record(nil, draw.IntN(40) == 0, root.write))
	}
	return records, snapshots
}

func TestRecordsOfSublistsAddUp(t *testing.T) {
	for seed := range uint64(50) {
		records, snapshots := treeHistory(seed, 100)
		var parts Parts
		for i, record := range records {
			if err := parts.Add(record); err != nil || !bytes.Equal(parts.Join(), snapshots[i]) {
				t.Fatalf("seed %d: record %d gives another state: %v", seed, i, err)
			}
		}
	}
}

func TestASublistSurvivesTooManyMarks(t *testing.T) {
	var root tree
	for i := range uint64(maxMarks + 10) {
		root.children[0] = append(root.children[0], &tree{fields: [3]uint64{i}})
	}
	var series Series
	records := series.Record(nil, false, root.write)
	root.changes[0].Remove(0, maxMarks+1)
	root.children[0] = root.children[0][maxMarks+1:]
	records = append(records, series.Record(nil, false, root.write)...)
	c := Writer()
	root.write(c)
	if got, err := Open(records); err != nil || !bytes.Equal(got, c.Bytes()) {
		t.Errorf("the records give another state: %v", err)
	}
}

func TestALinkCannotRepeatAPart(t *testing.T) {
	parts := Parts{latest: map[place][]byte{{}: {7}, place{}.link(): {0}}}
	if got := parts.Join(); !bytes.Equal(got, []byte{7}) {
		t.Errorf("a part that links to itself gives %v", got)
	}
}
