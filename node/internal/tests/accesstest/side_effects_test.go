package accesstest

import (
	"errors"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

// These tests show the edges of rules that the model of an untrusted client only sees from the forbidden side.

func startRun(t *testing.T) *apiRun {
	s := newSite(t, 1)
	s.start()
	r := &apiRun{run: newRun(s, 0, map[string]int{})}
	r.root = &user{name: "root", rights: allRights}
	t.Cleanup(func() { r.logOut(r.root) })
	return r
}

func TestASnapshotReplacesOnlyWhatItsSenderMayErase(t *testing.T) {
	r, ctx := startRun(t), t.Context()
	open := func(id string, uses ...string) *host.RoomLog {
		u := &user{name: id, rights: rights{{name{"rooms", "chat"}, "", append(uses, send, consume)}}}
		runtime := r.connectRuntime(r.login(u, nil).Token)
		t.Cleanup(func() { runtime.Close() })
		return must(must(runtime.Join(ctx, "chat", host.JoinOptions{})).OpenLog(ctx, host.RoomLogOptions{}))
	}
	ann, bob, moderator := open("ann"), open("bob"), open("moderator", manage)
	expect := func(by *host.RoomLog, allowed bool, what string) {
		t.Helper()
		must(0, by.Append(ctx, "line"))
		var position string
		for item, err := range by.Read(ctx, host.RoomLogReadOptions{NoFollow: true}) {
			position = must(item, err).Position
		}
		taken, err := by.Snapshot(ctx, position, "summary")
		if taken != allowed || !allowed && !errors.Is(err, &host.Error{Code: host.Refused, Reason: "forbidden"}) {
			t.Errorf("%s: got %t and %v", what, taken, err)
		}
	}
	expect(ann, true, "her own entry")
	expect(ann, true, "her own snapshot")
	must(0, ann.Append(ctx, "line"))
	var own string
	for item, err := range ann.Read(ctx, host.RoomLogReadOptions{NoFollow: true}) {
		own = must(item, err).Position
	}
	expect(bob, false, "another's snapshot")
	expect(ann, false, "another's entry")
	if taken, err := ann.Snapshot(ctx, own, "summary"); taken || err == nil {
		t.Errorf("before another's entry, which could no longer be erased: got %t and %v", taken, err)
	}
	expect(moderator, true, "with manage")
	expect(ann, false, "the moderator's snapshot")
}

func TestANameMayRepeatTheParametersOfItsQueue(t *testing.T) {
	r := startRun(t)
	eve := &user{name: "eve", rights: rights{{name{anyWords}, "", using}}}
	defer r.logOut(eve)
	must(0, r.native(r.root).Send(testclient.Message{To: "queue:///prices?last-value=true"}))
	for to, allowed := range map[string]bool{
		"prices": true, "prices?last-value=true&durable=true": true, "new?exclusive=false&consumer-priority=1": true,
		"prices?last-value=true&ring-size=1": false, "prices::copy?last-value=true": false, "other?ring-size=1": false,
	} {
		err := r.native(eve).Send(testclient.Message{To: "queue:///" + to})
		if (err == nil) != allowed || err != nil && !strings.Contains(err.Error(), "NOT_AUTHORIZED(manage)") {
			t.Errorf("%s: got %v", to, err)
		}
	}
}

func TestAnAMQPConsumerGetsABareReplyAddressOnlyIfTheSenderMayUseBothTypes(t *testing.T) {
	r := startRun(t)
	received := make(chan string, 1)
	login := r.login(r.root, nil)
	login.Receive = func(d *testclient.Delivery) { received <- d.ReplyTo }
	replica := testclient.Connect(testclient.AMQP, login)
	defer replica.Close()
	must(0, replica.Subscribe(source{From: "jobs"}))
	for kind, want := range map[string]string{"": "board", queue: "queue:///board"} {
		eve := &user{name: "eve", rights: rights{{name{anyWords}, kind, asking}}}
		c := testclient.Connect(testclient.AMQP, r.login(eve, nil))
		must(0, c.Send(testclient.Message{To: "jobs", ReplyTo: "board"}))
		c.Close()
		if got := <-received; got != want {
			t.Errorf("with a right of the type %q: got %s", kind, got)
		}
	}
}

func TestAReplyAddressMustExistUnlessTheSenderMayCreateIt(t *testing.T) {
	r := startRun(t)
	eve := &user{name: "eve", rights: rights{{name{anyWords}, "", []string{send}}}}
	defer r.logOut(eve)
	must(0, r.native(r.root).Send(testclient.Message{To: "queue:///jobs"}))
	must(0, r.native(eve).Send(testclient.Message{To: "queue:///jobs", ReplyTo: "queue:///jobs"}))
	err := r.native(eve).Send(testclient.Message{To: "queue:///jobs", ReplyTo: "queue:///new"})
	if err == nil || !strings.Contains(err.Error(), `createAddress; the sender must be able to send to its reply`) {
		t.Errorf("got %v", err)
	}
}
