package mesh

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// generate returns the graph whose links are the bits of a number, with random standings.
func generate(size int, bits uint64, random *rand.Rand) graph {
	reports := make([]report, size)
	for i := range reports {
		reports[i].id, reports[i].standing = uint64(i), serving+standing(random.IntN(3))
		for j := range i {
			if bits&1 != 0 {
				reports[i].peers = append(reports[i].peers, uint64(j))
				reports[j].peers = append(reports[j].peers, uint64(i))
			}
			bits >>= 1
		}
	}
	reports[random.IntN(size)].owner = true
	g := graph{}
	for _, r := range reports {
		g[r.id] = r
	}
	return g
}

func chosenIDs(g graph) (ids []uint64) {
	for _, r := range g.choose() {
		ids = append(ids, r.id)
	}
	slices.Sort(ids)
	return ids
}

func checkChoice(t *testing.T, g graph, random *rand.Rand) {
	t.Helper()
	chosen := chosenIDs(g)
	for id, r := range g {
		reachesAll := !slices.ContainsFunc(chosen, func(other uint64) bool { return other != id && !r.lists(other) })
		_, hasRival := g.rival(r)
		if in := slices.Contains(chosen, id); in != reachesAll || in == hasRival {
			t.Fatalf("node %d: chosen %v, reaches all chosen %v, has a rival %v, in %+v", id, in, reachesAll, hasRival, g)
		}
	}
	for _, i := range random.Perm(len(g)) { // the nodes act in any order
		r := g[uint64(i)]
		switch {
		case r.standing == unfit:
		case slices.Contains(chosen, r.id):
			r.standing = serving
		default:
			r.standing = waiting
		}
		g[r.id] = r
		if now := chosenIDs(g); !slices.Equal(now, chosen) {
			t.Fatalf("the choice changed from %v to %v when node %d followed it, in %+v", chosen, now, i, g)
		}
	}
}

// The chosen nodes all reach each other, no other could join them, and following the choice does not change it.
func TestChoiceIsAStableMaximalClique(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for size := 1; size <= 5; size++ {
		for bits := range uint64(1) << (size * (size - 1) / 2) {
			for range 5 {
				checkChoice(t, generate(size, bits, random), random)
			}
		}
	}
	for range 500 {
		checkChoice(t, generate(6+random.IntN(6), random.Uint64()|random.Uint64(), random), random)
	}
}

func TestReportSurvivesEncoding(t *testing.T) {
	want := report{id: 7, version: 3, standing: waiting, owner: true, peers: []uint64{1, 1 << 63}}
	record := want.encode()
	got, ok := readReport(record)
	if !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
	for _, size := range []int{0, reportHead - 1, len(record) - 1} {
		if _, ok := readReport(record[:size]); ok {
			t.Errorf("read a report of %d bytes", size)
		}
	}
}
