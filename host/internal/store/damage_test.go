package store

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
)

// A history is a generated store: its file, its records after the base, and where the base and each record end.
type history struct {
	dir     string
	file    []byte
	length  []byte
	records [][]byte
	ends    []int
}

func eachHistory(t *testing.T, check func(*testing.T, history)) {
	for seed := range 3 {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(uint64(seed), 0))
			h := history{dir: t.TempDir()}
			s, _ := open(t, h.dir)
			err := errors.Join(s.Replace(make([]byte, 1000)), s.Replace([]byte("base")))
			h.ends = append(h.ends, int(s.size))
			for range 5 {
				record := make([]byte, 1+random.IntN(60))
				for i := range record {
					record[i] = byte(random.IntN(2) * random.IntN(256))
				}
				err = errors.Join(err, s.Append(record))
				h.records, h.ends = append(h.records, record), append(h.ends, int(s.size))
			}
			if err := errors.Join(err, s.Close()); err != nil {
				t.Fatal(err)
			}
			h.file, _ = os.ReadFile(filepath.Join(h.dir, stateFile))
			h.length, _ = os.ReadFile(filepath.Join(h.dir, lengthName))
			check(t, h)
		})
	}
}

// open opens the store with other files. It holds exactly the records that are whole in them, and reports a loss once.
func (h history) open(t *testing.T, file, length []byte) (State, error) {
	t.Helper()
	write(t, h.dir, file)
	if err := os.WriteFile(filepath.Join(h.dir, lengthName), length, 0o600); err != nil {
		t.Fatal(err)
	}
	s, state, err := Open(h.dir, false)
	if err != nil {
		return state, err
	}
	s.Close()
	whole := len(h.records)
	for whole > 0 && !bytes.HasPrefix(file, h.file[:h.ends[whole]]) {
		whole--
	}
	s, again := open(t, h.dir)
	s.Close()
	if !same(state.Records, h.records[:whole]) || !same(again.Records, state.Records) || again.Torn+again.Lost != 0 {
		t.Fatalf("%x opens as %+v and then as %+v, want %d records", file, state, again, whole)
	}
	return state, nil
}

func TestTornLastWriteLosesNothing(t *testing.T) {
	eachHistory(t, func(t *testing.T, h history) {
		start := h.ends[len(h.ends)-2]
		for at := start + 1; at < len(h.file); at++ {
			noEnd, noStart := bytes.Clone(h.file), bytes.Clone(h.file)
			clear(noEnd[at:])
			clear(noStart[start:at])
			for _, file := range [][]byte{h.file[:at], noEnd, noStart} {
				state, err := h.open(t, file, []byte(strconv.Itoa(start)))
				if err != nil || state.Lost != 0 || (state.Torn == 0) != bytes.Equal(file, h.file) {
					t.Fatalf("torn at %d: %+v, %v", at, state, err)
				}
			}
		}
	})
}

func TestNoLossIsSilent(t *testing.T) {
	eachHistory(t, func(t *testing.T, h history) {
		for at := range h.file {
			flipped := bytes.Clone(h.file)
			flipped[at] ^= 1 << (at % 8)
			for _, file := range [][]byte{h.file[:at], flipped} {
				opens := at >= h.ends[len(h.ends)-2] || (len(file) == at && at >= h.ends[0])
				state, err := h.open(t, file, h.length)
				if opens && (err != nil || state.Lost == 0) || !opens && !errors.As(err, new(*DamageError)) {
					t.Fatalf("%d bytes with a fault at %d: %+v, %v", len(file), at, state, err)
				}
			}
		}
	})
}

func TestWholeFileReportsNoLoss(t *testing.T) {
	eachHistory(t, func(t *testing.T, h history) {
		for _, length := range [][]byte{h.length, nil, []byte("no number"), slices.Repeat([]byte{0}, 40)} {
			if state, err := h.open(t, h.file, length); err != nil || state.Torn+state.Lost != 0 {
				t.Fatalf("with the length %q: %+v, %v", length, state, err)
			}
		}
	})
}
