// Package accesstest checks permissions with generated users, rights, spellings and operations against real nodes.
// A model that shares no code with the node says who may do and see what.
package accesstest

import (
	"slices"
	"strings"
)

// A name is the words of a destination or a pattern, without any escapes. The word "S" stands for the seed's prefix.
type name []string

// The wildcards. A plain "*" is a word like any other.
const (
	oneWord  = "<one>"
	anyWords = "<any>"
)

func wild(word string) bool { return word == oneWord || word == anyWords }

func (n name) isPattern() bool { return slices.ContainsFunc(n, wild) }

func (n name) matches(topic name) bool {
	if wild(n[0]) && strings.HasPrefix(topic[0], "$") || topic.aboutEvents() && !n.aboutEvents() {
		return false
	}
	return matchWords(n, topic)
}

func matchWords(pattern, words name) bool {
	switch {
	case len(pattern) == 0:
		return len(words) == 0
	case pattern[0] == anyWords:
		return matchWords(pattern[1:], words) || len(words) > 0 && matchWords(pattern, words[1:])
	}
	return len(words) > 0 && (pattern[0] == oneWord || pattern[0] == words[0]) && matchWords(pattern[1:], words[1:])
}

var laterWords = []string{"a", "b", "a.b", "*"}

// universe has enough names to compare any two generated patterns, which have at most three words.
var universe = func() []name {
	words := append([]string{"S", "dead", "other"}, laterWords...)
	all := []name{{"$S"}}
	for _, word := range words {
		all = append(all, name{word})
	}
	for i := 0; len(all[i]) < 4; i++ {
		for _, word := range words {
			all = append(all, append(slices.Clone(all[i]), word))
		}
	}
	return all
}()

const (
	queue = "queue"
	topic = "topic"

	send    = "send"
	consume = "consume"
	browse  = "browse"
	manage  = "manage"
	create  = "createAddress"
	observe = "observe" // only of rooms

	appendOnly = "append" // only of logs
)

var uses = []string{send, consume, browse, manage, create}

type right struct {
	pattern name
	kind    string // empty for both
	uses    []string
}

type rights []right

var allRights = rights{{name{anyWords}, "", uses}, {name{"$S", anyWords}, "", uses}}

func (all rights) permit(use, kind string, n name) bool {
	return slices.ContainsFunc(all, func(r right) bool {
		granted := slices.Contains(r.uses, use) || use == browse && slices.Contains(r.uses, consume)
		return granted && (r.kind == "" || r.kind == kind) && r.pattern.matches(n)
	})
}

func (all rights) know(kind string, n name) bool {
	return slices.ContainsFunc(uses, func(use string) bool { return all.permit(use, kind, n) })
}

// A target is a destination or a pattern of topics, however it is spelled.
type target struct {
	kind      string
	name      name
	queue     string // a named queue of a topic
	temporary bool
	remote    bool // on the peer node
}

func (t target) address() target {
	t.queue = ""
	return t
}

func (t target) isQueue() bool { return t.kind == queue || t.queue != "" }

// A verdict is what the node must answer.
type verdict string

const (
	accepted  verdict = "accepted"
	forbidden verdict = "NOT_AUTHORIZED" // the same whether or not the destination exists
	missing   verdict = "NO_AUTOCREATE(permission)"
	refused   verdict = "refused for any reason"
	either    verdict = "accepted or refused"
)

// mayReceive is the verdict on a subscription to a pattern. With whole, it needs every topic and not just one.
func (all rights) mayReceive(pattern name, whole bool) verdict {
	some, every := false, true
	for _, n := range universe {
		if pattern.matches(n) {
			permitted := all.permit(consume, topic, n)
			some, every = some || permitted, every && permitted
		}
	}
	switch {
	case !some, whole && !every:
		return forbidden
	case whole: // the node need not see that several rights add up to the pattern
		return either
	}
	return accepted
}

type letter struct {
	id     string
	to     target
	origin *pool // of a dead letter
}

// A pool is a queue or a subscription: each of its messages goes to exactly one of its consumers.
type pool struct {
	from      target
	rights    rights // of a private subscription to a topic: those of its latest consumer
	lasting   bool   // it keeps collecting without consumers
	consumers int
	pending   []letter
}

// world is the state that the nodes should have.
type world struct {
	queues        map[string]*pool // has a nil entry for each topic that exists
	subscriptions []*pool
	retained      map[string]letter
}

func (w *world) exists(t target) bool {
	_, found := w.queues[t.key()]
	return found
}

func (t target) key() string {
	kind := t.kind
	if t.temporary {
		kind = "temp-" + kind
	}
	return strings.Join(append([]string{kind, t.queue}, t.name...), "|")
}

// judge is the verdict on using one ordinary destination.
func (w *world) judge(r rights, use string, t target) verdict {
	switch {
	case !r.permit(use, t.kind, t.name):
		return forbidden
	case !t.remote && !w.exists(t) && !r.permit(create, t.kind, t.name):
		return missing
	}
	return accepted
}

// open creates a local destination if necessary, and returns its queue if it is one.
func (w *world) open(t target) *pool {
	if t.remote || t.name.isPattern() {
		return nil
	}
	if t.queue != "" {
		w.open(t.address())
	}
	if !w.exists(t) {
		if w.queues[t.key()] = nil; t.isQueue() {
			w.queues[t.key()] = &pool{from: t, lasting: true}
		}
		if t.queue != "" {
			w.subscriptions = append(w.subscriptions, w.queues[t.key()])
		}
	}
	return w.queues[t.key()]
}

func (p *pool) wants(l letter) bool {
	from, to := p.from, l.to
	return from.temporary == to.temporary && from.remote == to.remote && from.name.matches(to.name) &&
		(p.rights == nil || to.temporary || p.rights.permit(consume, topic, to.name))
}

func (w *world) deliver(l letter, retain bool) {
	if p := w.open(l.to); p != nil {
		p.pending = append(p.pending, l)
		return
	}
	if retain {
		w.retained[l.to.key()] = l
	}
	for _, p := range w.subscriptions {
		if (p.lasting || p.consumers > 0) && p.wants(l) {
			p.pending = append(p.pending, l)
		}
	}
}

// narrow gives a subscription new rights, and drops what it may no longer deliver.
func (p *pool) narrow(r rights) {
	p.rights = append(rights{}, r...)
	p.pending = slices.DeleteFunc(p.pending, func(l letter) bool { return !p.wants(l) })
}

func (w *world) prime(p *pool) {
	for _, l := range w.retained {
		if p.wants(l) {
			p.pending = append(p.pending, l)
		}
	}
}
