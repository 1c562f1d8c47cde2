package names

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
)

func name(n int) string { return fmt.Sprintf("hyperty://a.example/%032x", n) }

// TestTableIsAMap does at random what a map does as well.
func TestTableIsAMap(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	table, model := New(7), map[string]uint32{}
	for i := range 300_000 {
		s := strings.Repeat("x", r.IntN(40)) + fmt.Sprint(r.IntN(20_000/(1+i/100_000)))
		number := table.Find(s)
		if number != model[s] {
			t.Fatalf("step %d: %q has number %d, not %d", i, s, number, model[s])
		}
		switch {
		case number == 0:
			if number = table.Add(s); number == 0 || number > table.Last() {
				t.Fatalf("step %d: number %d is given", i, number)
			}
			model[s] = number
		case r.IntN(3) > 0:
			table.Remove(number)
			delete(model, s)
		}
		if table.Len() != len(model) {
			t.Fatalf("step %d: %d names, not %d", i, table.Len(), len(model))
		}
	}
	numbers := map[uint32]bool{}
	for s, number := range model {
		if table.Name(number) != s || table.Find(s) != number || numbers[number] {
			t.Fatalf("%q has number %d, which is %q", s, number, table.Name(number))
		}
		numbers[number] = true
	}
}

// What went makes room for what comes.
func TestNothingGrowsForEver(t *testing.T) {
	table := New(1)
	for i := range 200_000 {
		table.Add(name(i))
		if i >= 1000 {
			table.Remove(table.Find(name(i - 1000)))
		}
	}
	if table.Last() > 1001 || len(table.text.blocks) > 2 || len(table.directory) > 64 {
		t.Errorf("1000 names take %d numbers, %d blocks of text and %d segments", table.Last(), len(table.text.blocks), len(table.directory))
	}
}

func TestMemory(t *testing.T) {
	const count = 1_000_000
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	table := New(1)
	for i := range count {
		table.Add(name(i))
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	each := float64(after.HeapAlloc-before.HeapAlloc) / count
	t.Logf("%.1f bytes a name of %d", each, len(name(count)))
	if each > 85 {
		t.Errorf("%.1f bytes a name", each)
	}
	runtime.KeepAlive(table)
}

func BenchmarkFind(b *testing.B) {
	for _, count := range []int{10, 1000, 100_000, 1_000_000} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			table, all := New(1), make([]string, count)
			for i := range all {
				all[i] = name(i)
				table.Add(all[i])
			}
			at := uint64(0)
			for b.Loop() {
				at = at*6364136223846793005 + 1442695040888963407
				if table.Find(all[(at>>33)%uint64(count)]) == 0 {
					b.Fatal("a name is gone")
				}
			}
		})
	}
}
