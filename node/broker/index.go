package broker

import (
	"slices"

	"github.com/hyroute/hyroute/runtime/address"
)

// bindingIndex finds the bindings that match a topic. The cost of a lookup does not depend on the number of unrelated
// bindings, and nothing is cached, so changing subscriptions does not slow publishers. The broker's lock guards the
// index.
type bindingIndex struct {
	exact    map[string]*bindingSet
	patterns trie[bindingSet]
	count    int
	serial   uint64 // the last serial given to a binding
}

// bindingSet holds the bindings that have the same filter.
type bindingSet struct {
	members []*activeBinding
	node    *trieNode[bindingSet] // nil for an exact filter
	history *history              // may be nil; it keeps a set without members in the index
}

func (ix *bindingIndex) size() int { return ix.count }

// hasExact reports whether a subscription other than an observer's names this topic.
func (ix *bindingIndex) hasExact(name string) bool {
	set := ix.exact[name]
	subscribes := func(b *activeBinding) bool { return !b.Observer }
	return set != nil && (set.history != nil || slices.ContainsFunc(set.members, subscribes))
}

// open returns the set of a filter, and adds it if necessary.
func (ix *bindingIndex) open(filter string, pattern bool, s address.Syntax) *bindingSet {
	if pattern {
		n := ix.patterns.insert(s.Split(filter))
		if n.value == nil {
			n.value = &bindingSet{node: n}
		}
		return n.value
	}
	if ix.exact == nil {
		ix.exact = map[string]*bindingSet{}
	}
	if ix.exact[filter] == nil {
		ix.exact[filter] = &bindingSet{}
	}
	return ix.exact[filter]
}

// find returns the set of a filter, or nil.
func (ix *bindingIndex) find(filter string, pattern bool, s address.Syntax) *bindingSet {
	if !pattern {
		return ix.exact[filter]
	}
	return ix.patterns.get(s.Split(filter))
}

func (ix *bindingIndex) closeIfUnused(set *bindingSet, filter string) {
	switch {
	case len(set.members) > 0 || set.history != nil:
	case set.node != nil:
		ix.patterns.remove(set.node)
	default:
		delete(ix.exact, filter)
	}
}

func (ix *bindingIndex) add(binding *activeBinding, s address.Syntax) {
	binding.set = ix.open(binding.Filter, binding.Pattern, s)
	ix.serial++
	binding.serial = ix.serial
	binding.position = len(binding.set.members)
	binding.set.members = append(binding.set.members, binding)
	ix.count++
}

func (ix *bindingIndex) remove(binding *activeBinding) {
	set := binding.set
	last := len(binding.set.members) - 1
	moved := set.members[last]
	set.members[binding.position] = moved
	moved.position = binding.position
	set.members[last] = nil
	set.members = set.members[:last]
	binding.set = nil
	ix.count--
	ix.closeIfUnused(set, binding.Filter)
}

// match appends the sets whose filter matches a topic. Patterns never match a temporary topic, whose name is secret.
func (ix *bindingIndex) match(sets []*bindingSet, topic address.Destination, s address.Syntax) []*bindingSet {
	if set := ix.exact[topic.Name]; set != nil {
		sets = append(sets, set)
	}
	if topic.Temporary || ix.patterns.root.firstChild == nil {
		return sets
	}
	search := patternSearch{trie: &ix.patterns, one: string([]byte{s.One}), any: string([]byte{s.Any})}
	start := &ix.patterns.root
	words := s.Split(topic.Name)
	for hidden := s.HiddenWords(topic.Name); hidden > 0 && start != nil; hidden-- {
		start = ix.patterns.child(start, words[0])
		words = words[1:]
	}
	return search.walk(sets, start, words, false)
}

// patternSearch is one lookup in the trie of patterns.
type patternSearch struct {
	trie     *trie[bindingSet]
	one, any string
	// expanded has the multi-word wildcards that were already expanded below another such wildcard. The first expansion
	// has the most words left and covers all later ones; repeating them would take exponential time for patterns such
	// as #.#.#.x.
	expanded map[*trieNode[bindingSet]]bool
}

func (p *patternSearch) walk(sets []*bindingSet, n *trieNode[bindingSet], words []string, nested bool) []*bindingSet {
	if n == nil {
		return sets
	}
	wild := p.trie.child(n, p.any)
	expand := wild != nil
	if expand && nested {
		expand = p.firstVisit(wild)
	}
	if expand {
		for skip := range len(words) + 1 {
			sets = p.walk(sets, wild, words[skip:], true)
		}
	}
	if len(words) == 0 {
		if n.value != nil {
			sets = append(sets, n.value)
		}
		return sets
	}
	if word := words[0]; word != p.one && word != p.any {
		sets = p.walk(sets, p.trie.child(n, word), words[1:], nested)
	}
	return p.walk(sets, p.trie.child(n, p.one), words[1:], nested)
}

func (p *patternSearch) firstVisit(n *trieNode[bindingSet]) bool {
	if p.expanded[n] {
		return false
	}
	if p.expanded == nil {
		p.expanded = map[*trieNode[bindingSet]]bool{}
	}
	p.expanded[n] = true
	return true
}
