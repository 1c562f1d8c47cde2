package accesstest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

var patient = fmt.Sprint("?timeout=", min(timeouts.Long, 5*time.Minute).Milliseconds()) // the API allows no more

func statusIf(permitted bool) int { return map[bool]int{true: 200, false: 403}[permitted] }

func (r *apiRun) step() {
	k, x, u := pick(r.generator, r.tokens...), pick(r.generator, r.rooms...), pick(r.generator, r.users...)
	if r.chance(15) {
		k = r.admin
	}
	log := "logs/" + url.PathEscape(r.dotted(x.name))
	switch n := r.IntN(100); {
	case n < 12:
		r.issue(u)
	case n < 24:
		r.connect(k)
	case n < 36:
		text := fmt.Sprint("m", r.next())
		if r.call(k, "POST "+log, text, k.appends(x), nil) {
			x.entries = append(x.entries, text)
		}
	case n < 46:
		r.readLog(k, x)
	case n < 51:
		if r.call(k, "DELETE "+log, "", statusIf(k.rights.permit(manage, topic, x.topic())), nil) {
			x.entries = nil
		}
	case n < 66:
		r.listRooms(k)
	case n < 74:
		if got, ok := r.list(k, "users", "&limit=5"); ok {
			same(got, r.online(k))
		}
		r.listConnections(k, u)
		r.listQueues(k)
		r.inspectQueues(k)
		r.listUsage(k)
	case n < 82:
		var got struct{ Received int }
		want := statusIf(k.rights.permit(send, topic, u.topic()))
		if r.call(k, "POST users/"+url.PathEscape(u.name)+"/send"+patient, "", want, &got) {
			r.receive(u, got.Received)
		}
	case n < 92:
		r.batch(k)
	default:
		r.logOutByAPI(k, u)
	}
}

func (k *token) appends(x *room) int {
	if k.rights.mayWrite(x) && x.secret {
		return 409
	}
	return statusIf(k.rights.mayWrite(x))
}

func (r *apiRun) readLog(k *token, x *room) {
	var page struct{ Items []struct{ Text string } }
	if r.call(k, "GET logs/"+url.PathEscape(r.dotted(x.name)), "", statusIf(k.rights.mayRead(x)), &page) {
		var got []string
		for _, item := range page.Items {
			got = append(got, item.Text)
		}
		same(got, x.entries)
	}
}

func (r *apiRun) listRooms(k *token) {
	what, pattern := pick(r.generator, "rooms", "logs"), pick(r.generator, r.pattern(), name{"S", anyWords})
	limit := 1 + r.IntN(3)
	if wild(pattern[0]) { // it matches the rooms of other seeds too
		limit = 1000
	}
	var want []string
	for _, x := range r.rooms {
		exists := what == "rooms" && x.occupied || what == "logs" && x.entries != nil
		if exists && matchWords(pattern, x.name) && k.rights.mayRead(x) {
			want = append(want, r.dotted(x.name))
		}
	}
	if got, ok := r.list(k, what, fmt.Sprint("&limit=", limit, "&match=", url.QueryEscape(r.dotted(pattern)))); ok {
		same(got, slices.Sorted(slices.Values(want)))
		r.tally["listed"] += len(got)
	}
}

// online returns what a token must get from list.
func (r *apiRun) online(k *token) (items []string) {
	for _, u := range r.users {
		item := u.name
		for _, d := range r.devices {
			if d.user == u {
				item += "+"
			}
		}
		if item != u.name && k.rights.permit(browse, topic, u.topic()) {
			items = append(items, item)
		}
	}
	return items
}

func (r *apiRun) awaitPresence() {
	r.retry(fmt.Sprint("these are online: ", r.online(r.admin)), func() bool {
		got, _ := r.list(r.admin, "users", "&limit=1000")
		return slices.Equal(got, r.online(r.admin))
	})
}

// fails also counts the panic of a client whose connection has ended.
func fails(action func() error) (failed bool) {
	defer func() { failed = recover() != nil || failed }()
	return action() != nil
}

func (r *apiRun) connect(k *token) {
	if k == r.admin {
		return
	}
	d, login, protocol := &device{user: k.user}, k.Login, pick(r.generator, testclient.Protocols...)
	login.Node, login.ID = r.node(), fmt.Sprint(r.prefix, "-", r.next())
	r.logf("token %s connects by %s", k.ID, protocol)
	refused := fails(func() (err error) {
		switch protocol {
		case testclient.Native:
			d.runtime = r.connectRuntime(k.Token)
			_, err = d.runtime.Register(d.runtime.URL()+"/user", func(*host.Message) { r.messages <- d.user.name })
		case testclient.MQTT:
			d.client, err = testclient.ConnectMQTT(login, new(sending("queue:///"+r.dotted(wills.name), "will", false)))
		default:
			d.client = testclient.Connect(protocol, login)
		}
		return err
	})
	if refused != k.revoked {
		panic(fmt.Sprintf("the token is revoked: %t, but the node refused it: %t", k.revoked, refused))
	}
	if !refused {
		r.devices = append(r.devices, d)
		r.awaitPresence()
	}
}

// receive checks that each runtime of a user has got a message.
func (r *apiRun) receive(u *user, reported int) {
	for _, d := range r.devices {
		if d.user == u && d.runtime != nil {
			select {
			case got := <-r.messages:
				same([]string{got}, []string{u.name})
			case <-time.After(timeouts.Long):
				panic("a device did not receive the message")
			}
			reported--
			r.tally["delivered"]++
		}
	}
	same([]int{reported}, []int{0})
}

func (r *apiRun) batch(k *token) {
	if k.revoked {
		r.call(k, "POST batch", `{"messages": []}`, 401, nil)
		return
	}
	u := pick(r.generator, r.users...)
	messages, want := []fields{{"user": u.name, "text": ""}}, []int{statusIf(k.rights.permit(send, topic, u.topic()))}
	for range 1 + r.IntN(5) {
		text := fmt.Sprint("m", r.next())
		if x := pick(r.generator, r.rooms...); r.chance(40) {
			messages, want = append(messages, fields{"log": r.dotted(x.name), "text": text}), append(want, k.appends(x))
			if k.appends(x) == 200 {
				x.entries = append(x.entries, text)
			}
			continue
		}
		t := target{kind: pick(r.generator, queue, topic), name: r.name()}
		judged := r.judge(k.rights, send, t)
		messages = append(messages, fields{t.kind: r.spell(testclient.HTTP, t, false), "text": text})
		if want = append(want, statusIf(judged == accepted)); judged == accepted {
			r.deliver(letter{id: text, to: t}, false)
		}
	}
	var got struct {
		Results []struct{ Status, Received int }
	}
	r.call(k, "POST batch"+patient, string(must(json.Marshal(fields{"messages": messages}))), 200, &got)
	var statuses []int
	for _, result := range got.Results {
		statuses = append(statuses, result.Status)
	}
	if same(statuses, want); want[0] == 200 {
		r.receive(u, got.Results[0].Received)
	}
}

func (r *apiRun) logOutByAPI(k *token, u *user) {
	want := statusIf(k.rights.permit(manage, topic, u.topic()))
	if !r.call(k, "POST users/"+url.PathEscape(u.name)+"/logout", "", want, nil) {
		return
	}
	for _, old := range r.tokens {
		old.revoked = old.revoked || old.user == u
	}
	for _, d := range r.devices {
		if d.user == u {
			r.awaitEnd(d)
			r.tally["closed"]++
		}
	}
	r.devices = slices.DeleteFunc(r.devices, func(d *device) bool { return d.user == u })
	r.awaitPresence()
	r.tally["logouts"]++
	r.issue(u)
}

func (r *apiRun) awaitEnd(d *device) {
	if d.client != nil {
		defer d.client.Drop()
		probe := sending("topic:///"+r.dotted(wills.name), "", false)
		r.retry("the connection is closed", func() bool { return fails(func() error { return d.client.Send(probe) }) })
		return
	}
	defer d.runtime.Close()
	r.retry("the runtime is refused", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), timeouts.Long)
		defer cancel()
		e, _ := errors.AsType[*host.Error](d.runtime.Ready(ctx))
		return e != nil && strings.Contains(e.Error(), "revoked")
	})
}
