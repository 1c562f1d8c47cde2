package mesh

import (
	"cmp"
	"maps"
	"slices"
)

// A standing is a node's claim to be in service. A lower one wins. The values are part of the protocol between nodes.
type standing byte

const (
	unreported standing = iota // a node up to 0.4.0, which never stands aside
	serving
	waiting // it will serve once it reaches all that do
	unfit   // it cannot serve whatever the others do
)

// A graph has the latest report of each node that this one reaches, directly or through others.
type graph map[uint64]report

// apart reports whether two nodes lack a link. Both must say so, because the last report of a node that has crashed
// still lists its links. Nodes that do not report are taken to agree.
func apart(a, b report) bool {
	if a.standing == unreported && b.standing == unreported {
		return false
	}
	return !a.lists(b.id) && !b.lists(a.id)
}

// missing counts the nodes to which one has no link.
func (g graph) missing(r report) (count int) {
	for id, other := range g {
		if id != r.id && apart(r, other) {
			count++
		}
	}
	return count
}

// choose returns the nodes that are to be in service, all of which have links to each other. Every node computes the
// same from the same reports. Nodes in service come first, so acting on the result does not change it.
func (g graph) choose() (chosen []report) {
	missing := map[uint64]int{}
	for id, r := range g {
		missing[id] = g.missing(r)
	}
	ranked := slices.SortedFunc(maps.Values(g), func(a, b report) int {
		return cmp.Or(cmp.Compare(a.standing, b.standing), cmp.Compare(missing[a.id], missing[b.id]), breakTie(a, b))
	})
	for _, r := range ranked {
		if !slices.ContainsFunc(chosen, func(other report) bool { return apart(r, other) }) {
			chosen = append(chosen, r)
		}
	}
	return chosen
}

// breakTie puts the queue owner first, which spares a failover.
func breakTie(a, b report) int {
	switch {
	case a.owner == b.owner:
		return cmp.Compare(a.id, b.id)
	case a.owner:
		return -1
	}
	return 1
}

// rival returns the chosen node that keeps another out of service.
func (g graph) rival(of report) (rival report, found bool) {
	if g.missing(of) == 0 {
		return report{}, false
	}
	chosen := g.choose()
	i := slices.IndexFunc(chosen, func(other report) bool { return other.id != of.id && apart(of, other) })
	if i < 0 {
		return report{}, false
	}
	return chosen[i], true
}
