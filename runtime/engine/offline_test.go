package engine

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

// An offline owner is polled for. Whether a message arms that timer must not depend on the cached route, which a
// restored core lacks.
func TestRestoredCoreSendsAlikeToAnOfflineOwner(t *testing.T) {
	away := address.MustParse("hyperty://d/away")
	post := func(msg uint64) Event { return &MessagePosted{Msg: msg, From: here, To: away, Size: 3} }
	e := started(t)
	asked := find[*QueryRegistry](e.Step(10, &HandleNamed{Stub: 1, Handle: 1, Runtime: other}, post(1)))
	e.Step(20, &RegistryAnswered{Job: asked[0].Job, Code: codeOK, Runtime: other, Sessions: true})
	e.Step(30, &NoticeReceived{Stub: 1, Handle: 1, Reason: frame.NoticeNoRuntime})
	if !e.sessions.Gone(other) {
		t.Fatal("the owner is not offline")
	}
	e.Step(40, post(2))
	e.Step(50, &StubChanged{Stub: 1, Status: StatusDisconnected})
	e.Step(6000, &TimePassed{}) // the poll is due, and cannot be sent

	restored, err := Restore(e.Snapshot())
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(e.Step(6010, post(3)), restored.Step(6010, post(3))) {
		t.Error("the restored core has other effects")
	}
	if !bytes.Equal(e.Snapshot(), restored.Snapshot()) {
		t.Error("the restored core reaches another state")
	}
}

// A peer that wakes is heard on a direct path before its socket to the node is back.
func TestOwnerThatIsBackKeepsItsNameThroughALateAnswer(t *testing.T) {
	away := address.MustParse("hyperty://d/away")
	post := func(msg uint64) Event { return &MessagePosted{Msg: msg, From: here, To: away, Size: 3} }
	e := started(t)
	asked := find[*QueryRegistry](e.Step(10, &HandleNamed{Stub: 1, Handle: 1, Runtime: other}, post(1)))
	e.Step(20, &RegistryAnswered{Job: asked[0].Job, Code: codeOK, Runtime: other, Sessions: true})
	watch := find[*Subscribe](e.Step(30, &NoticeReceived{Stub: 1, Handle: 1, Reason: frame.NoticeNoRuntime}))
	query := find[*QueryRegistry](e.Step(40, &RegistryAnswered{Job: watch[0].Job, Code: codeOK}))[0].Job
	e.sessions.PeerBack(other)
	e.Step(50, &TimePassed{})
	e.Step(60, &RegistryAnswered{Job: query, Code: codeOffline})
	if known, _ := e.resolver.Known(away); known.Runtime != other {
		t.Errorf("the next message would wait for a lookup: %+v", known)
	}
}

func TestMessageToADisconnectedNameLeavesWhenThatReturns(t *testing.T) {
	away := address.MustParse("hyperty://d/away")
	e := started(t)
	asked := find[*QueryRegistry](e.Step(10, &MessagePosted{Msg: 1, From: here, To: away, Size: 3}))
	watch := find[*Subscribe](e.Step(20, &RegistryAnswered{Job: asked[0].Job, Code: codeOffline}))
	if len(watch) != 1 {
		t.Fatal("the name is not watched")
	}
	asked = find[*QueryRegistry](e.Step(30, &RegistrationNotified{Address: watch[0].Addresses[0], Status: "live"}))
	effects := e.Step(40, &RegistryAnswered{Job: asked[0].Job, Code: codeOK, Runtime: other, Sessions: true})
	if len(find[*Transmit](effects)) == 0 {
		t.Error("the message has not left")
	}
}
