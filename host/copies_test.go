package host_test

import (
	"fmt"
	"testing"

	"github.com/hyroute/hyroute/host"
)

func TestAPolicyAgainstAUserCoversTheNodesCopies(t *testing.T) {
	t.Parallel()
	url, ctx := serve(t, withTenants), host.TestContext(t)
	const rule = `{"message":{"rules":[
		{"decision":%s,"condition":{"attribute":"user","operator":"equals","params":"mallory"}}]}}`
	senders := map[string]*host.Runtime{}
	for _, user := range []string{"mallory", "ann"} {
		senders[user] = (&provider{user: user}).connect(t, url, "a")
	}
	for i, decision := range []string{"false", `"ask"`} {
		p := &provider{user: "bob"}
		p.org.Store([]any{"a"})
		bob := connect(t, url, host.Options{
			TokenFunc: p.issue, Policy: fmt.Sprintf(rule, decision),
			Decide: func(host.Question) string { return host.No },
		})
		open := func(r *host.Runtime) (*host.Room, *host.RoomLog) {
			room, err := r.Join(ctx, fmt.Sprint("a.chat", i), host.JoinOptions{DirectLimit: new(0)})
			host.Check(t, err)
			log, err := room.OpenLog(ctx, host.RoomLogOptions{Live: true})
			host.Check(t, err)
			return room, log
		}
		room, log := open(bob)
		published := make(chan string, 2)
		_, err := bob.Topic("jobs.a.news").Subscribe(ctx, func(d *host.Delivered) error {
			published <- d.User
			return nil
		})
		host.Check(t, err)
		for _, user := range []string{"mallory", "ann"} {
			room, log := open(senders[user])
			host.Check(t, room.Broadcast(ctx, "text"))
			host.Check(t, log.Append(ctx, "text"))
			host.Check(t, room.Leave(ctx)) // it waits until the broadcast is delivered
			host.Check(t, senders[user].Topic("jobs.a.news").Publish(ctx, "text"))
		}

		first := map[string]string{"publication": <-published, "broadcast": "", "entry": ""}
		for event := range room.Events(ctx) {
			if m, ok := event.(*host.RoomMessage); ok {
				first["broadcast"] = m.Member.User
				break
			}
		}
		for item, err := range log.Read(ctx, host.RoomLogReadOptions{}) {
			host.Check(t, err)
			first["entry"] = item.User
			break
		}
		for kind, user := range first {
			if user != "ann" {
				t.Errorf("with the decision %s, the first %s is from %q", decision, kind, user)
			}
		}
	}
}
