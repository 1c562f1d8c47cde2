package rooms_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/runtime/frame"
)

const (
	document   = "plan.yjs"
	logService = "hyperty://localhost/" + roomwire.LogService
)

// A rawWriter speaks the log protocol itself.
type rawWriter struct {
	*host.Runtime
	t        *testing.T
	from     string
	id, last uint64 // as a writer, and of its hold
	refusals int
}

func newRawWriter(t *testing.T, r *host.Runtime) *rawWriter {
	w := &rawWriter{Runtime: r, t: t, id: 1 + rand.Uint64N(1<<40)}
	check(t, r.Ready(t.Context()))
	w.from = must(r.Register(r.URL()+"/rooms/raw-log", func(m *host.Message) {
		var push roomwire.LogAnswer
		must(roomwire.ReadLogMessage(m.Bytes(), &push))
		if push.Refused {
			w.refusals++
		}
	})).Address()
	return w
}

// ask returns the answer, or the reason of a refusal.
func (w *rawWriter) ask(q roomwire.LogRequest, payload []byte) (answer roomwire.LogAnswer, reason string) {
	q.Room = document
	draft := host.Draft{From: w.from, To: logService, Value: roomwire.EncodeLogMessage(q, payload)}
	response, err := w.Ask(w.t.Context(), draft)
	if e, ok := errors.AsType[*host.Error](err); ok && e.Answer != nil {
		var refusal roomwire.Answer
		check(w.t, e.Answer.JSON(&refusal))
		return answer, refusal.Reason
	}
	must(roomwire.ReadLogMessage(must(response, err).Bytes(), &answer))
	return answer, ""
}

func (w *rawWriter) post(value []byte) {
	w.Post(host.Draft{From: w.from, To: logService, Value: value})
	time.Sleep(time.Second)
	synctest.Wait()
}

func (w *rawWriter) info() roomwire.LogAnswer {
	answer, _ := w.ask(roomwire.LogRequest{Do: roomwire.LogInfo}, nil)
	return answer
}

func entryOf(size int) []byte { return roomwire.AppendSized(nil, make([]byte, size)) }

func shortAppend(first uint64, size int) []byte {
	return append(frame.AppendVarint([]byte{1}, first), entryOf(size)...)
}

func TestAShortAppendIsStoredOrRefusedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startBubbleSite(t, "roomLogs: [{match: '#', maxBytes: 1KiB}]")
		w := newRawWriter(t, s.connect(host.Options{}).Runtime)
		follow := roomwire.LogRequest{Do: roomwire.LogRead, Reader: 7, Follow: true, Writer: w.id}
		stop := roomwire.EncodeLogMessage(roomwire.LogRequest{Do: roomwire.LogStop, Room: document, Reader: 7}, nil)
		expect := func(what string, value []byte, entries, refusals int) {
			t.Helper()
			before := w.refusals
			w.post(value)
			if got := w.info().Info.Entries; got != entries || w.refusals-before != refusals {
				t.Errorf("%s: the log has %d entries after %d refusals, want %d after %d",
					what, got, w.refusals-before, entries, refusals)
			}
		}
		expect("without a follower", shortAppend(1, 10), 0, 1)
		w.ask(follow, nil)
		expect("the first", shortAppend(1, 10), 1, 0)
		expect("a repeat", shortAppend(1, 10), 1, 0)
		expect("after a hole", shortAppend(3, 10), 1, 1)
		expect("too large for the log", shortAppend(2, 2000), 1, 1)
		expect("cut short", shortAppend(2, 10)[:6], 1, 1)
		expect("the second", shortAppend(2, 10), 2, 0)
		w.post(stop)
		expect("after the follower", shortAppend(3, 10), 2, 1)
	})
}

// A temporary log exists exactly while it is held and no stored log has replaced it, and leaves no memory behind.
func TestModelOfTemporaryLogs(t *testing.T) {
	for seed := range uint64(20) {
		withBubbleNode(t, func(t *testing.T, n *bubble.Node) { runTemporaryLog(t, n, seed) })
	}
}

func runTemporaryLog(t *testing.T, n *bubble.Node, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	observer := newRawWriter(t, n.Connect(host.Options{}))
	members := make([]*rawWriter, 3)
	for i := range members {
		members[i] = newRawWriter(t, n.Connect(host.Options{}))
	}
	messages := func() int64 { return n.Services().Budget.UsedBy(budget.Messages) }
	before := messages()
	holds := map[*rawWriter]bool{}
	var temporary, stored int
	var trace []string
	for range 40 {
		i := random.IntN(len(members))
		w := members[i]
		steps := []string{"read", "read", "append", "append", "append", "release", "vanish", "store", "delete"}
		step := steps[random.IntN(len(steps))]
		trace = append(trace, fmt.Sprint(i, " ", step))
		switch step {
		case "read":
			w.ask(roomwire.LogRequest{Do: roomwire.LogRead, Hold: w.id}, nil)
			holds[w] = true
		case "append", "store":
			w.last++
			q := roomwire.LogRequest{Do: roomwire.LogAppend, Writer: w.id, First: w.last, Hold: w.id}
			wantReason := ""
			switch {
			case step == "store":
				q.Hold = 0
				fallthrough
			case stored > 0:
				stored, temporary = stored+1, 0
			case len(holds) > 0:
				temporary++
			default:
				wantReason = roomwire.ReasonLogLost
			}
			if _, reason := w.ask(q, entryOf(10)); reason != wantReason {
				t.Fatalf("seed %d: the append got %q, want %q, after %q", seed, reason, wantReason, trace)
			}
		case "release":
			release := roomwire.LogRequest{Do: roomwire.LogRelease, Room: document, Hold: w.id}
			w.post(roomwire.EncodeLogMessage(release, nil))
			delete(holds, w)
		case "vanish":
			w.Close()
			time.Sleep(10 * time.Second)
			delete(holds, w)
			members[i] = newRawWriter(t, n.Connect(host.Options{}))
		case "delete":
			w.ask(roomwire.LogRequest{Do: roomwire.LogDelete}, nil)
			stored, temporary = 0, 0
		}
		if len(holds) == 0 {
			temporary = 0
		}
		if got := observer.info(); got.Info.Entries != temporary+stored || got.Temporary != (temporary > 0) {
			t.Fatalf("seed %d: got %+v, want %d temporary and %d stored entries, after %q",
				seed, got, temporary, stored, trace)
		}
	}
	for _, w := range members {
		w.Close()
	}
	if stored > 0 {
		observer.ask(roomwire.LogRequest{Do: roomwire.LogDelete}, nil)
	}
	time.Sleep(time.Minute)
	if after := messages(); after != before {
		t.Errorf("seed %d: the logs hold %d bytes at the end, and held %d", seed, after, before)
	}
}

func TestTemporaryLogsLeaveMemoryForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startBubbleSite(t, "limits: {memory: 32MiB}")
		w := newRawWriter(t, s.connect(host.Options{}).Runtime)
		w.ask(roomwire.LogRequest{Do: roomwire.LogRead, Hold: w.id}, nil)
		var reason string
		for reason == "" {
			w.last++
			q := roomwire.LogRequest{Do: roomwire.LogAppend, Writer: w.id, First: w.last, Hold: w.id}
			_, reason = w.ask(q, entryOf(500_000))
		}
		if size := w.info().Info.EntryBytes; reason != "memory-limit" || size < 6<<20 || size > 8<<20 {
			t.Errorf("got %q at %d bytes", reason, size)
		}
		check(t, s.log("other", host.Options{}).Append(s.ctx, make([]byte, 1<<20)))
	})
}

func TestAnObserverHoldsNoTemporaryLog(t *testing.T) {
	s := startSite(t, longGrace, withTokens)
	author := newRawWriter(t, s.connect(as("alice", writer)).Runtime)
	viewer := newRawWriter(t, s.connect(as("rita", observer)).Runtime)
	viewer.ask(roomwire.LogRequest{Do: roomwire.LogRead, Hold: viewer.id}, nil)
	q := roomwire.LogRequest{Do: roomwire.LogAppend, Writer: author.id, First: 1, Hold: author.id}
	if _, reason := author.ask(q, entryOf(10)); reason != roomwire.ReasonLogLost {
		t.Errorf("an append to a log that only an observer has read got %q", reason)
	}
}

// joinAsProvider returns the sizes of the awareness values that come before the event Ready.
func joinAsProvider(s *site) (sizes []int) {
	c := s.connect(host.Options{})
	check(s.t, c.Ready(s.ctx))
	ready := make(chan struct{})
	id := must(c.Register(c.URL()+"/rooms/raw", func(in *host.Message) {
		for _, record := range must(roomwire.ReadFeed(in.Bytes())).Records {
			if record.Event == nil {
				_, value, _ := roomwire.NextMessage(record.Batch.Body)
				sizes = append(sizes, len(value))
			} else if record.Event.Type == roomwire.Ready {
				close(ready)
			}
		}
	})).Address()
	join := roomwire.Request{Do: roomwire.Join, Room: document, Address: roomwire.DefaultAddress(c.URL())}
	join.Provider = true
	must(c.Ask(s.ctx, host.Draft{From: id, To: service, Value: join}))
	<-ready
	must(c.Ask(s.ctx, host.Draft{From: id, To: service, Value: roomwire.Request{Do: roomwire.Leave}}))
	c.Close()
	return slices.Sorted(slices.Values(sizes))
}

func TestTheNodeKeepsAwarenessWithinItsLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startBubbleSite(t, "{}")
		memory := s.node.Load().Services().Budget
		before := memory.UsedBy(budget.Subscriptions)
		const large = 1_000_000
		var rooms []*host.Room
		for _, size := range []int{large, large, large, large, large, 100} {
			room := must(s.connect(host.Options{NoDirect: true}).Join(s.ctx, document, host.JoinOptions{}))
			for _, value := range [][]byte{make([]byte, 50), bytes.Repeat([]byte{4}, size)} {
				check(t, room.Broadcast(s.ctx, host.Latest{Key: "cursor", Value: value}))
			}
			check(t, room.Broadcast(s.ctx, "no latest value"))
			time.Sleep(time.Second)
			rooms = append(rooms, room)
		}
		if got, want := joinAsProvider(s), []int{100, large, large, large, large}; !slices.Equal(got, want) {
			t.Errorf("a newcomer gets values of %d bytes, want %d", got, want)
		}
		if held := memory.UsedBy(budget.Subscriptions) - before; held < 4*large {
			t.Errorf("the budget counts only %d bytes", held)
		}
		for _, room := range rooms[:5] {
			check(t, room.Leave(s.ctx))
		}
		if got := joinAsProvider(s); !slices.Equal(got, []int{100}) {
			t.Errorf("after the others have left, a newcomer gets values of %d bytes", got)
		}
		check(t, rooms[5].Leave(s.ctx))
		if after := memory.UsedBy(budget.Subscriptions); after != before {
			t.Errorf("the budget counts %d bytes at the end, and counted %d", after, before)
		}
	})
}

func TestMaxAgeDeletesADocumentOnlyIfItsRuleSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startBubbleSite(t, "roomLogs: [{match: 'drafts.#', maxAge: 1m, deleteDocuments: true}, "+
			"{match: '#', maxAge: 1m, trim: true}]")
		for _, room := range []string{"drafts.plan.yjs", "plan.yjs", "chat"} {
			log := s.log(room, host.Options{})
			check(t, log.Append(s.ctx, "text"))
			time.Sleep(2 * time.Minute)
			text, _, err := s.readAll(log, "")
			check(t, err)
			if kept := strings.Contains(text, "entry"); kept != (room == "plan.yjs") {
				t.Errorf("after its maxAge, the log of %s reads %q", room, text)
			}
		}
	})
}
