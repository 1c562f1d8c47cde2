package native

import "github.com/hyroute/hyroute/node/broker"

// A workload describes the deliveries that a consumer's client has been sent and has not settled. A client that runs
// several handlers still runs one group's messages one at a time, so not all of them can keep a handler busy.
type workload struct {
	concurrency int // number of the client's handlers; 0 if unknown, and then groups are not tracked

	runnable int // ungrouped messages, and one for each group
	bytes    int // of the bodies; with concurrency, excludes groups of several messages, which the broker limits
	groups   map[string]groupLoad
}

type groupLoad struct {
	messages, bytes int
	last            uint64 // the number of its latest delivery
}

// countedBytes returns how much a group contributes to w.bytes.
func (w *workload) countedBytes(g groupLoad) int {
	if g.messages > 1 && w.concurrent() {
		return 0
	}
	return g.bytes
}

func (w *workload) concurrent() bool { return w.concurrency > 1 }

// hasIdleHandler reports whether a message of another group would run at once.
func (w *workload) hasIdleHandler() bool { return w.concurrent() && w.runnable < w.concurrency }

// last returns the number of the latest sent delivery in a message's group, or 0.
func (w *workload) last(m *broker.Message) uint64 { return w.groups[m.Group].last }

func (w *workload) setLast(m *broker.Message, number uint64) {
	if g, found := w.groups[m.Group]; found {
		g.last = number
		w.groups[m.Group] = g
	}
}

// count adds (1) or removes (-1) a message.
func (w *workload) count(m *broker.Message, sign int) {
	if m.Group == "" || w.concurrency <= 0 {
		w.runnable += sign
		w.bytes += sign * len(m.Body)
		return
	}
	before := w.groups[m.Group]
	after := groupLoad{before.messages + sign, before.bytes + sign*len(m.Body), before.last}
	w.runnable += min(after.messages, 1) - min(before.messages, 1)
	w.bytes += w.countedBytes(after) - w.countedBytes(before)
	if w.groups == nil {
		w.groups = map[string]groupLoad{}
	}
	if after.messages == 0 {
		delete(w.groups, m.Group)
	} else {
		w.groups[m.Group] = after
	}
}

// room returns how many more deliveries a consumer may get, given its window and the number of unsettled deliveries.
// While a handler is idle, each group counts once, so that slow groups cannot fill the window.
func (w *workload) room(window, pending int) int {
	if !w.hasIdleHandler() {
		return window - pending
	}
	// The second bound limits the messages that wait behind their groups.
	return min(window-w.runnable, max(window, defaultWindow)*w.concurrency-pending)
}
