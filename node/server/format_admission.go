package server

import (
	"time"

	"github.com/nats-io/nats.go"

	"github.com/hyroute/hyroute/node/internal/cluster/lease"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	admitInterval = 250 * time.Millisecond
	maxUnanswered = 20 // queries without a sufficient answer, after which an error is logged
)

// A formatAdmission tracks which other nodes can read the stored journal format. The queue owner keeps one for each
// term of its lease.
type formatAdmission struct {
	formats    *formats
	term       *lease.Term
	answers    *nats.Subscription
	candidates map[uint64]candidate // the other nodes, by mesh ID
}

type candidate struct {
	format     int // the highest format that the node reads; 0 until it answers
	unanswered int
}

// admit lets nodes of release 0.4.0 into service if they can read the stored format, and logs an error for each node
// that cannot. Later releases check the format themselves. admit returns when the lease term ends. compat(0.4.0)
func (f *formats) admit(term *lease.Term) {
	messages := make(chan *nats.Msg, 1024)
	answers, err := f.conn.NATS.ChanSubscribe(f.conn.NATS.NewInbox(), messages)
	if err != nil {
		return // the connection is closed
	}
	defer answers.Unsubscribe()
	a := formatAdmission{f, term, answers, map[uint64]candidate{}}
	a.ask()
	for ticks := time.Tick(admitInterval); ; {
		select {
		case <-ticks:
			a.ask()
		case m := <-messages:
			a.answered(parseReader(m))
		case <-term.Context.Done():
			return
		}
	}
}

// ask queries the other nodes for their formats. The query is repeated, because both the query and the announcement
// that follows an answer can be lost.
func (a *formatAdmission) ask() {
	format := a.formats.stored.get()
	if format <= lease.OpenFormat {
		return
	}
	present := map[uint64]candidate{}
	for _, peer := range a.formats.mesh.Peers() {
		c := a.candidates[peer.ID()]
		if c.format < format {
			c.unanswered++
		}
		if c.format < format && c.unanswered == maxUnanswered {
			a.formats.conn.Logger.Error("another node does not read the stored format and stays out; upgrade it",
				"format", format, "oldest_release", journal.OldestRelease(format))
		}
		present[peer.ID()] = c
	}
	a.candidates = present
	_ = a.formats.ask(a.answers)
}

func (a *formatAdmission) answered(f formatReader) {
	c := a.candidates[f.id]
	c.format = f.format
	a.candidates[f.id] = c
	if f.release == "" && f.format >= a.formats.stored.get() {
		a.term.AdmitOldNodes()
	}
}
