package apitest

import (
	"slices"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/control"
	"github.com/hyroute/hyroute/internal/testbed/history"
)

func expectSuccess(t reporter, outcome control.Event) {
	kind := wrong
	switch outcome.Code {
	case "expired", "no-answer", "deadlock":
		kind = heldUp
	case "session-reset", "no-such-runtime", "not-bound":
		kind = stale
	}
	if outcome.Error != "" {
		t.fault(kind, "%s failed with %s: %s", outcome.ID, outcome.Code, outcome.Error)
	}
}

// awaitReceipt waits until the listener has the message. If it never does, the sender's error says most.
func awaitReceipt(t reporter, c *call) {
	if c.receiver.Find(1, func(e control.Event) bool { return e.Kind == control.Received && e.ID == c.ID }) == nil {
		expectSuccess(t, c.sender.Await(control.Settled, c.ID))
		t.fault(wrong, "%s succeeded but was not received", c.ID)
	}
}

// expectOutcomes waits for calls to settle. Those that must succeed are followed until their listeners finish.
func expectOutcomes(t reporter, calls ...*call) {
	for _, c := range calls {
		outcome := c.sender.Await(control.Settled, c.ID)
		if c.Kind == "request" && outcome.Error == "" && (outcome.Form != c.Form || outcome.Body != c.Body) {
			t.fault(altered, "%s was answered with %s %.100q", c.ID, outcome.Form, outcome.Body)
		}
		if c.mayFail || c.sentAgainToPreviousKey(outcome) {
			continue
		}
		if c.throws && outcome.Outcome == "delivered" {
			t.fault(wrong, "%s succeeded although its listener threw", c.ID)
		}
		if !c.throws || outcome.Code != "listener-failed" {
			expectSuccess(t, outcome)
		}
		awaitReceipt(t, c)
		if c.nested != nil {
			expectOutcomes(t, c.nested)
		}
		c.receiver.Await(control.Handled, c.ID)
	}
}

// judge checks the logs of all runs after they were closed.
func judge(t reporter, runs []*testbed.Runtime, calls map[string]*call) {
	var records []history.Record
	for _, run := range runs {
		for _, posted := range run.Events(control.Posted) {
			run.Await(control.Settled, posted.ID)
		}
		for _, e := range run.Events(control.Late) {
			t.fault(late, "%s of %s", e.ID, run.Driver.Name)
		}
	}
	for i, run := range runs {
		// The first record opens an end's history even if the run logs nothing; each further Started ends a run.
		if !slices.ContainsFunc(runs[:i], func(earlier *testbed.Runtime) bool { return earlier.URL == run.URL }) {
			records = append(records, history.Record{End: run.URL, Kind: history.Started})
		}
		records = append(records, recordsOf(run, calls)...)
		if slices.ContainsFunc(runs[i+1:], func(later *testbed.Runtime) bool { return later.Address == run.Address }) {
			records = append(records, history.Record{End: run.URL, Kind: history.Started})
		}
	}
	// Open: settlement was checked above, and a slow listener may still start a call on its closed runtime.
	for _, v := range history.Check(records, history.Options{Open: true}).Violations {
		if v.Rule == history.Altered {
			t.fault(altered, "%s", v)
		}
		if !notified(v, records) {
			t.fault(badHistory, "%s", v)
		}
	}
}

// notified reports whether the gap or reset that the checker misses is elsewhere in the log. These events bypass the
// listener's queue, so the API does not order them relative to messages.
func notified(v history.Violation, records []history.Record) bool {
	if v.Rule != history.ForgottenLife && v.Rule != history.SilentLoss {
		return false
	}
	posted := slices.IndexFunc(records, func(r history.Record) bool {
		return r.Kind == history.Posted && r.Message == v.Message
	})
	sender := records[posted].End
	if v.Rule == history.ForgottenLife {
		return slices.Contains(records, history.Record{End: v.End, Kind: history.Gap, Peer: sender})
	}
	return slices.Contains(records, history.Record{End: sender, Kind: history.Reset, Peer: v.End})
}

func recordsOf(run *testbed.Runtime, calls map[string]*call) (records []history.Record) {
	for _, e := range run.Events() {
		r, c := history.Record{End: run.URL, Message: e.ID, Peer: e.Peer}, calls[e.ID]
		switch {
		case e.Kind == control.Reset:
			r.Kind = history.Reset
		case e.Kind == control.Gap:
			r.Kind = history.Gap
		case e.Kind == control.Received && e.From != "":
			r.Kind, r.From, r.To, r.Content = history.Delivered, e.From, e.To, e.Form+e.Body
		case e.Kind == control.Posted && c != nil:
			r.Kind, r.From, r.To, r.Content, r.Lane = history.Posted, c.From, c.To, c.Form+c.Body, c.Lane
			if c.Kind == "request" && run.Driver.Language == "go" {
				r.Lane = c.ID // made in a goroutine of its own, so in no order
			}
		case e.Kind == control.Settled && c != nil:
			r.Kind, r.Outcome, r.Reason, r.Maybe = history.Settled, e.Outcome, e.Code, e.Maybe
		default:
			continue
		}
		records = append(records, r)
	}
	return records
}
