//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/hyroute/hyroute/internal/testbed/history"
)

// history writes each broadcast as one message to every other member. From and to the victim, only the messages up to
// the last delivered one count as sent.
func (members roomMembers) history(victim *roomMember) (records []history.Record) {
	record := func(kind history.Kind, end, from, to string, number int) history.Record {
		name := fmt.Sprintf("%s>%s#%d", from, to, number)
		return history.Record{Kind: kind, End: end, From: from, To: to, Message: name}
	}
	for _, to := range members {
		for _, from := range members {
			if from == to {
				continue
			}
			sent := from.sent
			if from == victim || to == victim {
				sent = to.latest[from.address].Number + 1
			}
			for number := range sent {
				records = append(records, record(history.Posted, from.address, from.address, to.address, number))
			}
		}
	}
	for _, to := range members {
		for _, d := range to.seen.Deliveries {
			r := record(history.Delivered, to.address, d.From, to.address, d.Number)
			r.At, r.Path = d.At, d.Path
			records = append(records, r)
		}
	}
	return records
}

// judgeRoom fills the line, and requires every message once and in order.
func judgeRoom(l *line, records []history.Record) error {
	verdict := history.Check(records, history.Options{Open: true}) // a broadcast has no receipt
	sum := verdict.Summary
	l.Sent, l.Received = sum.Posted, sum.Delivered-sum.Duplicates
	l.Duplicates, l.OutOfOrder, l.LongestGapMs = sum.Duplicates, sum.OutOfOrder, sum.LongestGap
	l.Share = share{round(sum.Share["direct"]), round(sum.Share["relay"])}
	if err := verdict.Err(); err != nil || l.Received == l.Sent {
		return err
	}
	return fmt.Errorf("%d of %d messages were delivered", l.Received, l.Sent)
}

// onlyLost requires that each member saw the victim leave, and no other leave or gap.
func (members roomMembers) onlyLost(victim *roomMember) error {
	return members.each(func(m *roomMember) error {
		if !slices.Equal(m.seen.Left, []string{victim.address}) || len(m.seen.Gaps) > 0 {
			return fmt.Errorf("saw the leaves %q and the gaps %q, but only %s left", m.seen.Left, m.seen.Gaps, victim.name)
		}
		return nil
	})
}

// compareDocuments requires that all pages have the same Yjs document, with every edit and awareness state of each.
func (members roomMembers) compareDocuments(ctx context.Context, seen map[string]any) error {
	editors := slices.DeleteFunc(slices.Clone(members), func(m *roomMember) bool { return m.tab == nil })
	var first []string
	for i, m := range editors {
		var doc struct {
			Edits []string // the author of each
			Aware int
		}
		if err := m.call(ctx, "document", &doc); err != nil {
			return err
		}
		if i == 0 {
			first = doc.Edits
		}
		own := len(slices.DeleteFunc(slices.Clone(doc.Edits), func(author string) bool { return author != m.address }))
		switch {
		case !slices.Equal(doc.Edits, first):
			return fmt.Errorf("%s (%d edits) differs from %s (%d)", m.name, len(doc.Edits), editors[0].name, len(first))
		case own != m.sent:
			return fmt.Errorf("the document has %d of the %d edits of %s", own, m.sent, m.name)
		case doc.Aware != len(editors):
			return fmt.Errorf("%s has %d awareness states, not %d", m.name, doc.Aware, len(editors))
		}
	}
	seen["yjsEdits"] = len(first)
	return nil
}
