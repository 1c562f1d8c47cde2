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
