package engine

import (
	"strconv"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

// server drives an Engine that receives from named clients, and plays its registry.
type server struct {
	t                  *testing.T
	engine             *Engine
	now                Instant
	queries            []*QueryRegistry
	delivered, refused int
}

func newServer(t *testing.T) *server {
	return &server{t: t, engine: bounded(t, func(*Numbers) {}), now: 10}
}

func client(i int) address.Address { return address.MustParse("runtime://d/c" + strconv.Itoa(i)) }

func (s *server) step(events ...Event) {
	effects := s.engine.Step(s.now, events...)
	s.queries = append(s.queries, find[*QueryRegistry](effects)...)
	s.delivered += len(find[*Deliver](effects))
	s.refused += len(find[*Drop](effects))
}

// receive opens a session from client i, with one message from each name.
func (s *server) receive(i int, names ...address.Address) {
	h := frame.Header{Long: true, First: 1, Hello: frame.Hello{Src: 1 << 20, Set: 3, Window: 1 << 20, Largest: 1 << 24, Features: frame.Features}}
	for n := range uint64(len(names)) {
		h.Chunks = append(h.Chunks,
			frame.Chunk{Flags: frame.Def, Flow: n, Number: 2*n + 1, From: names[n].String(), To: here.String()},
			frame.Chunk{Flags: frame.Begin | frame.End, Flow: n, Number: 2*n + 2})
	}
	head, err := h.Append(nil)
	if err != nil {
		s.t.Fatal(err)
	}
	s.step(&HandleNamed{Stub: 1, Handle: 1, Runtime: client(i)}, &FrameReceived{Stub: 1, Handle: 1, Frame: 1, Head: head})
}

// answer answers the oldest open query, if there is one.
func (s *server) answer(code uint64, owner address.Address) {
	if len(s.queries) > 0 {
		job := s.queries[0].Job
		s.queries = s.queries[1:]
		s.step(&RegistryAnswered{Job: job, Code: code, Runtime: owner, Sessions: true})
	}
}

// answerFor gives the same answer to every query for a while.
func (s *server) answerFor(ms Instant, code uint64, owner address.Address) {
	for end := s.now + ms; s.now < end; s.now += 50 {
		s.reload()
		s.step()
		s.answer(code, owner)
	}
}

func (s *server) reload() {
	var err error
	if s.engine, err = Restore(s.engine.Snapshot()); err != nil {
		s.t.Fatal(err)
	}
}

func (s *server) want(delivered, refused int) {
	s.t.Helper()
	if s.delivered != delivered || s.refused != refused {
		s.t.Fatalf("delivered %d and refused %d, want %d and %d", s.delivered, s.refused, delivered, refused)
	}
}

func TestNameReusedByANewKey(t *testing.T) {
	s := newServer(t)
	for run := range 6 {
		s.receive(run, there)
		s.want(run, 0)
		s.answer(codeOK, client(run))
		s.want(run+1, 0)
	}
}

func TestManyNamedClientsWaitTheirTurn(t *testing.T) {
	const clients = 2000
	s := newServer(t)
	for i := range clients {
		s.receive(i, at("d", i))
	}
	s.reload()
	for i := range clients {
		if want := min(s.engine.numbers.Queries, clients-i); len(s.queries) != want {
			t.Fatalf("%d open queries, want %d", len(s.queries), want)
		}
		s.answer(codeOK, client(i))
	}
	s.want(clients, 0)
	if !s.engine.lookups.empty() || s.engine.senders.names()+len(s.engine.senders.perPeer) != 0 {
		t.Error("lookups or claims are left")
	}
}

func TestUnconfirmedSenderIsRetriedThenRefused(t *testing.T) {
	for name, c := range map[string]struct {
		code           uint64
		owner          address.Address
		waits, refused Instant
	}{
		"another owner": {codeOK, other, 200, 300},
		"no entry":      {code: codeNotFound, waits: 3000, refused: 4000},
		"owner offline": {code: codeOffline, waits: 19_000, refused: 23_000},
		"rate limited":  {code: 429, waits: 19_000, refused: 23_000},
	} {
		t.Run(name, func(t *testing.T) {
			honest, impostor := newServer(t), newServer(t)
			honest.receive(1, there)
			honest.answerFor(c.waits, c.code, c.owner)
			honest.want(0, 0)
			honest.answerFor(2100, codeOK, client(1))
			honest.want(1, 0)

			impostor.receive(1, there)
			impostor.answerFor(c.refused, c.code, c.owner)
			impostor.want(0, 1)
		})
	}
}

func TestFalseClaimDoesNotDelayTheOwner(t *testing.T) {
	s := newServer(t)
	s.receive(1, there)
	s.answer(codeOK, client(2))
	s.receive(2, there)
	s.want(1, 0)
}

func TestUnconfirmedSendersLeaveRoomForOthers(t *testing.T) {
	s := newServer(t)
	n := &s.engine.numbers
	n.Lookups, n.Queries, n.Claims = 1, 1, 3
	s.receive(1, at("down.example", 1), at("down.example", 2), at("down.example", 3), at("down.example", 4))
	s.want(0, 1)
	s.receive(2, there)
	s.answer(codeOK, client(2))
	s.want(1, 1)
	if why := rejected(s.engine.Step(s.now, &MessagePosted{Msg: 1, From: here, To: at("d", 9)})); why != nil {
		t.Errorf("an outgoing message was rejected: %v", why)
	}
}
