package engine

import (
	"strconv"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

const askUnlessAnn = `{"message":{"rules":[
	{"condition":["not",{"attribute":"user","operator":"equals","params":"ann"}],"decision":"ask"}]}}`

// receiveAs opens a session from client i of a user, with one message from a name.
func (s *server) receiveAs(user string, i int, name address.Address) {
	h := frame.Header{Long: true, First: 1, Hello: frame.Hello{Src: 1 << 20, Set: 3, Window: 1 << 20, Largest: 1 << 24, Features: frame.Features}}
	h.Chunks = []frame.Chunk{
		{Flags: frame.Def, Number: 1, From: name.String(), To: here.String()},
		{Flags: frame.Begin | frame.End, Number: 2},
	}
	head, err := h.Append(nil)
	if err != nil {
		s.t.Fatal(err)
	}
	s.step(&HandleNamed{Stub: 1, Handle: 1, Runtime: client(i)},
		&FrameReceived{Stub: 1, Handle: 1, Frame: 1, Head: head, User: user})
}

func TestHeldMessagesKeepTheirUser(t *testing.T) {
	s := newServer(t)
	s.step(&PolicyGiven{Job: 1, Rules: `{"message":{"rules":[{"decision":"ask"}]}}`})
	s.receiveAs("ann", 1, at("d", 1)) // waits for the registry
	s.receiveAs("ann", 2, client(2))  // waits for the application
	s.step(&JSONReceived{JSON: 1, Stub: 1, From: client(3), To: here, User: "ann"})
	s.receiveAs("eve", 4, client(4))
	s.reload()
	s.want(0, 0)
	s.step(&PolicyGiven{Job: 2, Rules: askUnlessAnn})
	s.answerFor(100, codeOK, client(1))
	s.want(3, 0)
}

func TestOneSenderCannotTakeAllPrompts(t *testing.T) {
	s := newServer(t)
	s.engine = bounded(t, func(n *Numbers) { n.Inquiries = 3 * senderShare })
	s.step(&PolicyGiven{Job: 1, Rules: askUnlessAnn})
	var names []address.Address
	for i := range 10 {
		names = append(names, []address.Address{client(1), at("d", 1)}[i%2].Join(strconv.Itoa(i)))
		s.step(&JSONReceived{JSON: uint64(i + 1), Stub: 1, From: client(2).Join(strconv.Itoa(i)), To: here})
	}
	s.receive(1, names...)
	s.answer(codeOK, client(1))
	s.want(0, 7)
	s.receive(3, client(3))
	s.want(0, 7)
	if open := len(s.engine.policy.prompts); open != 7 {
		t.Errorf("%d prompts are open, want 3 for each large sender and 1 for the last", open)
	}
}
