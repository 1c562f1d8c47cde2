package rooms

import (
	"context"
	"encoding/json"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/host/internal/rooms/stored"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/message"
)

const writerCount = 3

// A logValue is an entry, or with an ID a snapshot.
type logValue struct {
	Writer, Value int
	ID            int
	Lasts         [writerCount]int // each writer's last value
}

func (v logValue) encode() stored.Value {
	body, _ := json.Marshal(v)
	return stored.Value{Form: message.JSON, Body: body}
}

// A logRun is what several members append, and what one of them has read of it.
type logRun struct {
	run
	member    *Membership // of the reader
	reader    *stored.Log
	writers   []*stored.Log
	sender    string // the member ID of a writer
	sequences [writerCount]sequence
	appended  []logValue // the entries of the log

	items     chan *stored.Item
	stop      context.CancelFunc
	position  string
	stored    [writerCount]int
	snapshots []int
}

// restart starts a new reader, at the position of the last item or at the start.
func (l *logRun) restart(resume bool) {
	if l.stop(); !resume {
		l.position, l.stored, l.snapshots = "", [writerCount]int{}, nil
		for i := range l.sequences {
			l.sequences[i].last, l.sequences[i].gap = 0, false
		}
	}
	ctx, stop := context.WithCancel(l.t.Context())
	items, after := make(chan *stored.Item, 1000), l.position
	l.items, l.stop = items, stop
	l.locked(func() { l.log.holdsReads = true })
	go func() {
		options := stored.ReadOptions{After: after, Follow: true}
		if err := l.reader.Read(ctx, options, func(item *stored.Item) bool { items <- item; return true }); err != nil {
			l.t.Error(err)
		}
	}()
}

// reopen has the reader come back on a new connection, where the request that opens the log follows the login.
func (l *logRun) reopen() {
	l.stop()
	l.must(l.member.Leave(l.t.Context()))
	l.opening.Store(true)
	if l.random.IntN(3) == 0 {
		l.refused.Store(true)
		_, err := l.client.Join(l.t.Context(), "r", joinOptions)
		l.refused.Store(false)
		if err == nil || layer.ErrorOf(err).Code != layer.Unauthorized {
			l.t.Fatalf("a join behind a refused login has ended with %v", err)
		}
		time.Sleep(loginTime)
		l.locked(func() { l.members = l.members[:writerCount] })
	}
	l.member = l.join()
	l.opening.Store(false)
	var err error
	l.reader, err = OpenLog(l.t.Context(), l.member, stored.Options{Live: true})
	l.must(err)
	l.restart(true)
}

func (l *logRun) checkItems() {
	for synctest.Wait(); len(l.items) > 0; {
		item := <-l.items
		l.position = item.Position
		switch v := l.decode(item); item.Type {
		case stored.Gap:
			if l.honest {
				l.t.Error("a gap")
			}
			for i := range l.sequences {
				l.sequences[i].gap = true
			}
		case stored.Entry:
			if l.sequences[v.Writer].receive(l.t, v.Value); item.Stored {
				l.stored[v.Writer] = v.Value
			}
		case stored.Snapshot:
			for writer, last := range v.Lasts {
				if last < l.stored[writer] || slices.Contains(l.snapshots, v.ID) {
					l.t.Error("a snapshot came twice, or lacks an entry that came before it")
				}
				l.sequences[writer].last = last
			}
			l.stored, l.snapshots = v.Lasts, append(l.snapshots, v.ID)
		}
	}
}

func (l *logRun) decode(item *stored.Item) (v logValue) {
	if item.Body != nil {
		l.must(json.Unmarshal(item.Body, &v))
	}
	return v
}

// write runs a writer's calls, whose reads the node answers at once and honestly.
func (l *logRun) write(full bool, calls func()) {
	l.locked(func() { l.log.full, l.log.holdsReads = full, false })
	calls()
	l.locked(func() { l.log.holdsReads = true })
}

func (l *logRun) append(writer int, full bool) {
	v := logValue{Writer: writer, Value: l.sequences[writer].add(!full)}
	if _, err := l.writers[writer].Append(l.t.Context(), v.encode()); !full {
		l.must(err)
		l.appended = append(l.appended, v)
	} else if layer.ErrorOf(err).Reason != roomwire.ReasonLogFull {
		l.t.Fatalf("got %v from a full log", err)
	}
}

func (l *logRun) writeSnapshot(id int) {
	state, position := logValue{ID: id}, ""
	l.must(l.writers[0].Read(l.t.Context(), stored.ReadOptions{}, func(item *stored.Item) bool {
		if v := l.decode(item); item.Type == stored.Snapshot {
			state.Lasts = v.Lasts
		} else if item.Type == stored.Entry {
			state.Lasts[v.Writer] = v.Value
		}
		position = item.Position
		return true
	}))
	_, err := l.writers[0].Snapshot(l.t.Context(), position, state.encode())
	l.must(err)
}

func (l *logRun) cut(length int) {
	l.locked(func() { l.log.cut(length) })
	for _, v := range l.appended[length:] {
		l.sequences[v.Writer].owed[v.Value-1] = false
	}
	l.appended = l.appended[:length]
	l.restart(false)
}

func (l *logRun) answerReads() {
	l.locked(func() {
		for _, read := range l.log.reads {
			read(l.faults)
		}
		l.log.reads = nil
	})
	time.Sleep(501 * time.Millisecond) // a reader's longest pause
	l.checkItems()
}

func (l *logRun) faults(p page) page {
	switch fault := l.random.IntN(16); {
	case l.honest:
		return p
	case fault == 0 && len(l.log.seenSnapshots) > 0:
		p.snapshot = pick(l.run, l.log.seenSnapshots...)
	case fault == 1 && len(p.entries) > 0:
		p.index, p.entries = p.index+1, p.entries[1:]
	case fault == 2:
		p.snapshot = snapshot{}
	}
	for i := range p.marks {
		p.marks[i][1] += 1 - l.random.Uint64N(3)
	}
	p.entries = disturb(l.run, p.entries, l.log.seenEntries, func(b roomwire.LogBatch) []roomwire.LogBatch {
		other := pick(l.run, l.log.seenEntries...)
		return []roomwire.LogBatch{{Writer: other.Writer, First: other.First, Body: b.Body}}
	})
	return p
}

func (l *logRun) act(step int) {
	switch action := l.random.IntN(42); {
	case action >= 40:
		l.reopen()
	case action < 20:
		l.write(action < 3, func() { l.append(l.random.IntN(writerCount), action < 3) })
	case action < 24:
		l.restart(action > 20)
	case len(l.appended) == 0 || action >= 32:
		l.answerReads()
	case action == 24 && l.honest:
		l.cut(l.random.IntN(len(l.appended)))
	case action == 24:
		l.cut(0)
	case action < 27:
		l.write(false, func() { l.writeSnapshot(step) })
	default:
		early := l.log.entries[len(l.log.entries)-1]
		if !l.honest {
			early = pick(l.run, l.log.seenEntries...)
		}
		l.deliver(l.sender, l.member.endpoint.Address()+"-log", early.Append(nil))
	}
	l.checkItems()
}

func TestFaultyNodeWithTheLog(t *testing.T) {
	tier.Integration(t)
	eachSeed(t, func(r run) {
		var members []*Membership
		var logs []*stored.Log
		for i := range 1 + writerCount {
			members = append(members, r.join())
			log, err := OpenLog(r.t.Context(), members[i], stored.Options{Live: true})
			r.must(err)
			logs = append(logs, log)
		}
		l := &logRun{run: r, member: members[0], reader: logs[0], writers: logs[1:], stop: func() {}}
		l.sender = members[1].endpoint.Address()
		l.restart(false)
		for step := 1; step <= steps; step++ {
			l.act(step)
		}
		for range len(l.appended)/4 + 3 {
			l.answerReads()
		}
		for _, s := range l.sequences {
			if r.honest {
				s.assertComplete(r.t)
			}
		}
	})
}
