package stored

import (
	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/internal/roomwire"
)

// This file has the part of a reader that turns the node's records into items.

func (r *reader) readRecords(p *page) error {
	records, err := roomwire.ReadLogRecords(p.payload)
	if err != nil {
		return r.log.failure(layer.UnsupportedPayload, "", err.Error())
	}
	r.cursor.Run = p.Run
	if p.Index > r.cursor.Index {
		r.cursor.skipTo(p.Index)
		r.fresh.skipped()
		r.window.cut = true
		r.emit(&Item{Type: Gap, Boundary: &Boundary{}})
	}
	for _, x := range records {
		r.cursor.Index += x.Skipped
		for ; len(x.Body) > 0 && !r.stopped; x.LogBatch = x.Skip(1) {
			r.readFirst(&x)
		}
	}
	return nil
}

// readFirst reads the first index of a record.
func (r *reader) readFirst(x *roomwire.LogRecord) {
	if x.Kind == roomwire.RecordEntries {
		r.window.count++
	}
	switch {
	case x.Kind == roomwire.RecordNotices:
		r.readNotice(&x.LogBatch)
	case r.cursor.cameEarly(x.Writer, x.First):
		r.cursor.takeStored(x.Writer, x.First)
	case x.Kind == roomwire.RecordErased:
		r.readErased(&x.LogBatch)
	default:
		r.readStored(x)
	}
}

func (r *reader) readStored(x *roomwire.LogRecord) {
	content, missed, ok := r.openFirst(&x.LogBatch)
	ok = ok && r.window.admits(x.Writer, x.First)
	if ok && missed {
		r.emitMissed()
	}
	r.cursor.takeStored(x.Writer, x.First)
	if ok {
		r.take(&x.LogBatch, func() uint64 {
			return r.log.envelopes.skippedBefore(x.Writer, x.First, firstOf(&x.LogBatch), content)
		})
	}
	item := r.entry(&x.LogBatch, "relay", true)
	item.Time = x.Time
	r.emitValue(item, content, ok)
}

// readErased passes over an erased entry. With a secret, it yields a gap unless a member has proven the erasure.
func (r *reader) readErased(b *roomwire.LogBatch) {
	skipped, proven := r.log.envelopes.openProof(b.Writer, b.First, firstOf(b))
	isNew := r.fresh.isNew(b.Writer, b.First) && r.window.admits(b.Writer, b.First)
	if proven && isNew && r.fresh.holeBefore(b.Writer, b.First) > skipped {
		r.emitMissed()
	}
	r.cursor.takeStored(b.Writer, b.First)
	if !proven {
		skipped = b.First // the gap stands for all that may be missing here
	}
	if isNew {
		r.take(b, func() uint64 { return skipped })
	}
	if !proven {
		r.emit(&Item{Type: Gap, ID: roomwire.FormatEntryID(b.Writer, b.First)})
	}
}

func (r *reader) readNotice(b *roomwire.LogBatch) {
	r.cursor.Index++
	if !r.hasEarlier && r.cursor.Index <= *r.goal { // the entry was erased before this reader could get it
		return
	}
	item := &Item{Type: Erased, ID: roomwire.FormatEntryID(b.Writer, b.First)}
	if _, proven := r.log.envelopes.openProof(b.Writer, b.First, firstOf(b)); !proven {
		item.Type = Gap
	}
	r.emit(item)
}

// take records the first entry of a batch from the log.
func (r *reader) take(b *roomwire.LogBatch, skipped func() uint64) {
	r.fresh.take(b.Writer, b.First, true)
	if !r.current {
		r.window.take(b.Writer, b.First, skipped)
	}
}

// emitMissed yields a gap that has no index of its own.
func (r *reader) emitMissed() {
	r.emit(&Item{Type: Gap, Boundary: &Boundary{position: r.cursor.LogPosition}})
}

func firstOf(b *roomwire.LogBatch) []byte {
	entry, _, _ := roomwire.CutSized(b.Body)
	return entry
}
