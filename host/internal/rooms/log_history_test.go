package rooms

import (
	"slices"
	"testing"

	"github.com/hyroute/hyroute/host/internal/rooms/stored"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// A historyLog serves finds, erasures and reads from the end, over the entries of a memoryLog.
type historyLog struct {
	proofs map[string][]byte // by ID
	// change alters the records that the log is said to have. It may be nil.
	change func([]roomwire.LogRecord) []roomwire.LogRecord
}

func (h *historyLog) records(entries []roomwire.LogBatch) (records []roomwire.LogRecord) {
	for _, b := range entries {
		x := roomwire.LogRecord{LogBatch: b}
		if proof, erased := h.proofs[roomwire.FormatEntryID(b.Writer, b.First)]; erased {
			x.Kind = roomwire.RecordErased
			x.Body = roomwire.AppendSized(nil, proof)
		}
		records = append(records, x)
	}
	if h.change != nil {
		return h.change(records)
	}
	return records
}

func (h *historyLog) answer(
	entries []roomwire.LogBatch, q *roomwire.LogRequest, payload []byte, a *roomwire.LogAnswer,
) (body []byte) {
	records := h.records(entries)
	switch q.Do {
	case roomwire.LogErase:
		h.proofs[roomwire.FormatEntryID(q.Writer, q.First)] = payload
		a.Erased = 1
	case roomwire.LogFind:
		body = records[indexOf(records, roomwire.FormatEntryID(q.Writer, q.First))].Append(nil)
	case roomwire.LogRead:
		a.End = uint64(len(records))
		if q.Run != 0 {
			a.End = q.Index
		}
		wanted := q.Last
		for a.Index = a.End; a.Index > 0 && wanted > 0; a.Index-- {
			if records[a.Index-1].Kind == roomwire.RecordEntries {
				wanted--
			}
		}
		a.Partial = a.Index > 0
		for _, x := range records[a.Index:a.End] {
			body = x.Append(body)
		}
	}
	return body
}

// Whatever a node does with one entry, a member that pages back to the start gets nothing twice, and all or a gap.
// Only a writer's last entry can go unnoticed.
func TestFaultyNodeWithPagesAndErasures(t *testing.T) {
	tier.Integration(t)
	eachSeed(t, func(r run) {
		history := &historyLog{proofs: map[string][]byte{}}
		r.log.history = history
		var logs []*stored.Log
		for range writerCount {
			log, err := OpenLog(r.t.Context(), r.join(), stored.Options{})
			r.must(err)
			logs = append(logs, log)
		}
		want := fillAndErase(r, logs)
		if !r.honest {
			fault := r.random.IntN(5)
			at := r.random.IntN(len(want) - writerCount)
			change := func(all []roomwire.LogRecord) []roomwire.LogRecord { return spoil(all, want[at], fault) }
			r.locked(func() { history.change = change })
		}
		got, gaps := pageBack(r, logs[0])
		unique := len(slices.Compact(slices.Sorted(slices.Values(got)))) == len(got)
		if !unique || gaps == 0 && !slices.Equal(got, want) || r.honest == (gaps > 0) {
			r.t.Errorf("got %v with %d gaps, want %v", got, gaps, want)
		}
	})
}

// fillAndErase returns the IDs of the entries that remain. They end with one of each writer.
func fillAndErase(r run, logs []*stored.Log) (ids []string) {
	for step := range 30 + writerCount {
		isLast := step >= 30
		log := pick(r, logs...)
		if isLast {
			log = logs[step-30]
		}
		full := !isLast && step > 0 && r.random.IntN(5) == 0 // the writer's next entry vouches for this hole
		r.locked(func() { r.log.full = full })
		id, err := log.Append(r.t.Context(), logValue{}.encode())
		if err != nil {
			continue
		}
		if isLast || step == 0 || r.random.IntN(3) > 0 {
			ids = append(ids, id)
			continue
		}
		_, err = pick(r, logs...).Erase(r.t.Context(), id)
		r.must(err)
	}
	return ids
}

func indexOf(records []roomwire.LogRecord, id string) int {
	return slices.IndexFunc(records, func(x roomwire.LogRecord) bool {
		return roomwire.FormatEntryID(x.Writer, x.First) == id
	})
}

func spoil(records []roomwire.LogRecord, id string, fault int) []roomwire.LogRecord {
	at := indexOf(records, id)
	x := &records[at]
	other := slices.IndexFunc(records, func(x roomwire.LogRecord) bool { return x.Kind == roomwire.RecordErased })
	switch {
	case fault == 0:
		return slices.Delete(records, at, at+1)
	case fault == 1:
		return slices.Insert(records, 0, *x)
	case fault == 2: // its own bytes are no proof
	case fault == 3 && other >= 0:
		x.Body = records[other].Body
	default:
		x.Body = roomwire.AppendSized(nil, nil)
	}
	x.Kind = roomwire.RecordErased
	return records
}

func pageBack(r run, log *stored.Log) (ids []string, gaps int) {
	for o := (stored.ReadOptions{}); ; {
		o.Last = 1 + r.random.IntN(6)
		var page []*stored.Item
		r.must(log.Read(r.t.Context(), o, func(item *stored.Item) bool {
			page = append(page, item)
			return true
		}))
		if len(page) == 0 {
			return ids, gaps
		}
		for _, item := range slices.Backward(page) {
			if item.Type == stored.Entry {
				ids = slices.Insert(ids, 0, item.ID)
			} else if item.Type == stored.Gap {
				gaps++
			}
		}
		o.Before = page[0]
	}
}
