package server

import (
	"time"

	"github.com/nats-io/nats.go"

	"github.com/hyroute/hyroute/node/internal/cluster/lease"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	admitInterval = 250 * time.Millisecond
	maxUnanswered = 20 // questions, after which a node is reported
)

// A formatAdmission is the owner's check of which other nodes read the stored format, for one term.
type formatAdmission struct {
	formats    *formats
	term       *lease.Term
	answers    *nats.Subscription
	candidates map[uint64]candidate // by ID in the mesh
}

type candidate struct {
	format     int // the highest that it reads; 0 without an answer
	unanswered int
}

// admit lets nodes of 0.4.0 into service if they read the stored format, and reports the nodes that stay out. Later
// releases check the format themselves. It returns at the end of the term.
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

// ask repeats the question, because both it and the announcement that follows an answer can be lost.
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

func (a *formatAdmission) answered(r reader) {
	c := a.candidates[r.id]
	c.format = r.format
	a.candidates[r.id] = c
	if r.release == "" && r.format >= a.formats.stored.get() {
		a.term.AdmitOldNodes()
	}
}
