// Package notices reads from the trace of a native runtime when its application is told of a session-reset or a gap.
//
// A program hears of these as events, beside its messages, on another goroutine: it can not say which came first. The judge
// of a history has to know that, and the trace is written before what it says is done.
package notices

import (
	"bytes"
	"maps"

	"github.com/hyroute/hyroute/internal/testbed/history"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/wire"
)

// Marks in a history.
const (
	begun  history.Kind = 254 + iota // here a runtime began to write its trace
	handed                           // here the machine handed a message over
)

// Writer is a trace (host.Options.Trace) that has Log called with a reset or gap record of End, in the order in which the
// machine said so, and with a mark for each message that it handed over. InOrder makes a history of that.
type Writer struct {
	End string
	Log func(history.Record)

	begun bool
}

var interesting = [][]byte{[]byte("session-reset "), []byte("gap "), []byte("deliver ")}

// Write takes whole lines, as a runtime writes them.
func (w *Writer) Write(block []byte) (int, error) {
	if !w.begun {
		w.begun = true
		w.Log(history.Record{Kind: begun, End: w.End})
	}
	for line := range bytes.Lines(block) {
		for _, verb := range interesting {
			if bytes.HasPrefix(line, verb) {
				if err := w.read(bytes.TrimSuffix(line, []byte("\n"))); err != nil {
					return 0, err
				}
			}
		}
	}
	return len(block), nil
}

func (w *Writer) read(line []byte) error {
	var d wire.Decoder
	effect, err := d.Effect(line)
	if err != nil {
		return err
	}
	switch e := effect.(type) {
	case *engine.SessionReset:
		w.Log(history.Record{Kind: history.Reset, End: w.End, Peer: e.Peer.String(), Session: e.Session})
	case *engine.Gap:
		w.Log(history.Record{Kind: history.Gap, End: w.End, Peer: e.Peer.String(), Session: e.Session})
	case *engine.Deliver:
		w.Log(history.Record{Kind: handed, End: w.End, From: e.From.String(), To: e.To.String()})
	}
	return nil
}

// InOrder moves each delivery to where the machine handed it over: its listener may have come to it, and logged it, only after
// a gap that followed it. The marks go.
func InOrder(records []history.Record) []history.Record {
	type flow struct{ end, from, to string }
	places := map[flow][]int{}
	at := make([]int, len(records)) // which record stands here; -1: none
	for i, r := range records {
		f := flow{r.End, r.From, r.To}
		switch at[i] = i; {
		case r.Kind == begun: // what a former life did not come to will not be logged any more
			maps.DeleteFunc(places, func(f flow, _ []int) bool { return f.end == r.End })
			at[i] = -1
		case r.Kind == handed:
			places[f] = append(places[f], i)
			at[i] = -1
		case r.Kind == history.Delivered && len(places[f]) > 0:
			at[places[f][0]], at[i] = i, -1
			places[f] = places[f][1:]
		}
	}
	var all []history.Record
	for _, i := range at {
		if i >= 0 {
			all = append(all, records[i])
		}
	}
	return all
}
