package broker

import "strings"

// A trie maps names or patterns to values, word by word. The zero value is empty.
type trie[T any] struct {
	root trieNode[T]
	// One table holds all edges: most nodes have a single child, and a map for each would triple the memory.
	edges map[trieEdge[T]]*trieNode[T]
}

type trieEdge[T any] struct {
	parent *trieNode[T]
	word   string
}

type trieNode[T any] struct {
	trieEdge[T]
	firstChild, previous, next *trieNode[T]
	value                      *T // nil if no name ends here
}

func (t *trie[T]) child(n *trieNode[T], word string) *trieNode[T] {
	if first := n.firstChild; first == nil || first.word == word {
		return first
	} else if first.next == nil {
		return nil
	}
	return t.edges[trieEdge[T]{n, word}]
}

// get returns the value for exactly these words, or nil.
func (t *trie[T]) get(words []string) *T {
	n := &t.root
	for _, word := range words {
		n = t.child(n, word)
		if n == nil {
			return nil
		}
	}
	return n.value
}

// insert returns the node for words, creating it if necessary. The caller must give it a value.
func (t *trie[T]) insert(words []string) *trieNode[T] {
	if t.edges == nil {
		t.edges = map[trieEdge[T]]*trieNode[T]{}
	}
	n := &t.root
	for _, word := range words {
		child := t.child(n, word)
		if child == nil {
			// The clone keeps a shared node from pinning the whole name that created it.
			child = &trieNode[T]{trieEdge: trieEdge[T]{n, strings.Clone(word)}, next: n.firstChild}
			if child.next != nil {
				child.next.previous = child
			}
			n.firstChild = child
			t.edges[child.trieEdge] = child
		}
		n = child
	}
	return n
}

// remove clears a node's value and prunes the branch that led only to it.
func (t *trie[T]) remove(n *trieNode[T]) {
	for n.value = nil; n.parent != nil && n.value == nil && n.firstChild == nil; n = n.parent {
		delete(t.edges, n.trieEdge)
		if n.previous == nil {
			n.parent.firstChild = n.next
		} else {
			n.previous.next = n.next
		}
		if n.next != nil {
			n.next.previous = n.previous
		}
	}
	if len(t.edges) == 0 {
		t.edges = nil // maps do not shrink
	}
}

// each visits the values at and below n.
func (n *trieNode[T]) each(visit func(*T)) {
	if n.value != nil {
		visit(n.value)
	}
	for child := n.firstChild; child != nil; child = child.next {
		child.each(visit)
	}
}
