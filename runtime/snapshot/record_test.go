package snapshot

import (
	"bytes"
	"encoding/hex"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// table is a state with a counter and a list.
type table struct {
	series  Series
	changes List
	clock   uint64
	rows    map[uint64]*row
	written int // rows
}

type row struct {
	key  uint64
	text string
}

func (t *table) write(c *Codec) {
	c.Uint64(&t.clock)
	all := func() (rows []*row) {
		for _, key := range slices.Sorted(maps.Keys(t.rows)) {
			rows = append(rows, t.rows[key])
		}
		return rows
	}
	key := func(r *row) uint64 {
		if t.rows[r.key] != r {
			return 0
		}
		return r.key
	}
	Entries(c, &t.changes, len(t.rows), all, key, func(r *row) {
		t.written++
		c.String(&r.text)
	})
}

func (t *table) record(all bool) []byte { return t.series.Record(nil, all, t.write) }

func (t *table) snapshot() []byte {
	c := Writer()
	t.write(c)
	return c.Bytes()
}

func (t *table) set(key uint64, text string) {
	if t.rows[key] == nil {
		t.rows[key] = &row{key: key}
	}
	t.rows[key].text = text
	t.changes.Mark(key, t.rows[key])
}

// history returns records, and the snapshot after each.
func history(seed uint64) (records, snapshots [][]byte) {
	draw := rand.New(rand.NewPCG(seed, 1))
	state := &table{rows: map[uint64]*row{}}
	next := uint64(1)
	for i := range 8 {
		state.clock++
		for range draw.IntN(6) {
			key := 1 + draw.Uint64N(next)
			switch r := state.rows[key]; {
			case r == nil:
				state.set(next, "new")
				next++
			case draw.IntN(3) == 0:
				state.changes.Mark(key, r)
				delete(state.rows, key)
			default:
				state.set(key, strings.Repeat("x", draw.IntN(5)))
			}
		}
		snapshots = append(snapshots, state.snapshot())
		records = append(records, state.record(i == 5))
	}
	return records, snapshots
}

func TestOnlyACompleteSeriesOpens(t *testing.T) {
	for seed := range uint64(20) {
		records, snapshots := history(seed)
		ends := map[int][]byte{}
		var series []byte
		for i, record := range records {
			series = append(series, record...)
			ends[len(series)] = snapshots[i]
		}
		for end := range len(series) + 1 {
			got, err := Open(series[:end])
			if want, complete := ends[end]; complete != (err == nil) || !bytes.Equal(got, want) {
				t.Fatalf("seed %d, the first %d bytes: %x, %v; want %x", seed, end, got, err, want)
			}
		}
		for i := range series {
			damaged := bytes.Clone(series)
			damaged[i] ^= 1 << (seed % 8)
			if _, err := Open(damaged); err == nil {
				t.Fatalf("seed %d: opens with byte %d damaged", seed, i)
			}
		}
	}
}

func TestRecordsOfEarlierReleasesOpen(t *testing.T) {
	records, _ := hex.DecodeString("000100000000000000001e0000000300000000000003" +
		"0000000100020400000001010161040000000102016227a0e6219d653354" +
		"000027a0e6219d653354080000000400000001020163d941ddac9f9cb8d0")
	if got, err := Open(records); err != nil || string(got) != "\x00\x02\x01a\x01c" {
		t.Errorf("%q, %v", got, err)
	}
}

func TestRecordsMustFollowEachOther(t *testing.T) {
	r, _ := history(1)
	foreign, _ := history(2)
	for name, c := range map[string]struct {
		records [][]byte
		problem string
	}{
		"no whole record": {r[1:3], "not whole"},
		"a gap":           {[][]byte{r[0], r[2]}, "missing"},
		"swapped":         {[][]byte{r[0], r[2], r[1]}, "out of order"},
		"repeated":        {[][]byte{r[0], r[1], r[1]}, "out of order"},
		"an older series": {[][]byte{r[5], r[1]}, "out of order"},
		"an older state":  {[][]byte{r[5], r[0]}, "out of order"},
		"another state":   {[][]byte{r[0], r[1], r[2], foreign[3]}, "out of order"},
		"cut":             {[][]byte{r[0], r[1][:headerSize]}, "cut short"},
	} {
		if _, err := Open(bytes.Join(c.records, nil)); err == nil || !strings.Contains(err.Error(), c.problem) {
			t.Errorf("%s: %v, want %q", name, err, c.problem)
		}
	}
}

func TestARecordVisitsOnlyMarkedEntriesAndHoldsOnlyChangedOnes(t *testing.T) {
	state := &table{rows: map[uint64]*row{}}
	for key := range uint64(100) {
		state.set(key+1, "old")
	}
	state.record(false)
	state.set(7, "new")
	state.set(8, "old")
	state.snapshot()
	state.written = 0
	record := state.record(false)
	if state.written != 2 || !bytes.Contains(record, []byte("new")) || bytes.Contains(record, []byte("old")) {
		t.Errorf("%d rows were visited for %q", state.written, record)
	}
}

func TestMarksAreBounded(t *testing.T) {
	state := &table{rows: map[uint64]*row{}}
	state.record(false)
	for key := range uint64(maxMarks + 10) {
		state.set(key+1, "")
	}
	if len(state.changes.marks) > maxMarks {
		t.Errorf("%d marks", len(state.changes.marks))
	}
	if got, err := Open(state.record(false)); err != nil || !bytes.Equal(got, state.snapshot()) {
		t.Errorf("the next record is not the whole state: %v", err)
	}
}

// FuzzOpen reads any bytes, also as the parts of a record with a valid checksum.
func FuzzOpen(f *testing.F) {
	records, _ := history(1)
	f.Add(bytes.Join(records, nil))
	f.Add(records[0][headerSize : len(records[0])-sealSize])
	nested, _ := treeHistory(1, 8)
	f.Add(nested[len(nested)-1][headerSize : len(nested[len(nested)-1])-sealSize])
	f.Add([]byte{1, 0, 0, 0, 0x80})
	f.Add([]byte{0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, b []byte) {
		record := append(make([]byte, headerSize), b...)
		record[wholeAt] = 1
		putSize(record, headerSize)
		for _, input := range [][]byte{b, Seal(record)} {
			if got, _ := Open(input); len(got) > len(input) {
				t.Errorf("%d bytes open as %d", len(input), len(got))
			}
		}
	})
}
