package httpapi_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

const form = "application/x-www-form-urlencoded"

func TestABodyIsTheSameValueOnEveryRoute(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{Settings: withLogins()})
	ctx, alice := s.context(), s.connect(host.Options{Name: "alice"})
	room := must(alice.Join(ctx, "lobby", host.JoinOptions{}))
	delivered := make(chan *host.Delivered, 1)
	handle := func(d *host.Delivered) error {
		delivered <- d
		return nil
	}
	must(alice.Queue("a/b").Consume(ctx, handle))
	must(alice.Topic("news.#").Subscribe(ctx, handle))
	received := make(chan *host.Message, 1)
	alice.Listen(func(m *host.Message) {
		if received <- m; m.WantsReply() {
			m.Reply(m.Raw())
		}
	})
	for _, c := range []struct {
		contentType, body string
		want              any
		queueType         string
	}{
		{form, `{"a": [1]}`, json.RawMessage(`{"a": [1]}`), "application/json"},
		{"", "\uFEFF[42]", json.RawMessage("[42]"), "application/json"},
		{form, "a=1&b=%20+", "a=1&b=%20+", ""},
		{"", "", "", ""},
		{"", "\xff\x00", []byte("\xff\x00"), ""},
		{"text/plain", `{"a`, `{"a`, "text/plain"},
		{"Application/LD+JSON; charset=utf-8", `"x"`, json.RawMessage(`"x"`), "Application/LD+JSON; charset=utf-8"},
		{"image/png", "{}", []byte("{}"), "image/png"},
		{"application/cbor", "\x81\x01", host.RawCBOR("\x81\x01"), "application/cbor"},
	} {
		want, bytes := fmt.Sprintf("backend %T %[1]s", c.want), fmt.Sprintf("%s", c.want)
		call := func(path string) result { return s.call("POST "+path, c.body, "Content-Type", c.contentType).is(200) }
		call("send/alice"+patient).is(200, `{"delivered":true}`)
		m := <-received
		equal(t, fmt.Sprintf("%s %T %[2]s", m.User, m.Raw()), want)
		equal(t, call("request/hyperty://localhost/alice"+patient).body, bytes)
		equal(t, (<-received).User, "backend")
		call("rooms/lobby/broadcast"+patient).is(200, `{"recipients":1}`)
		for event := range room.Events(ctx) {
			m := event.(*host.RoomMessage) // and neither a join nor a leave
			equal(t, fmt.Sprintf("%s %T %[2]s", m.Member.User, m.Raw()), want)
			break
		}
		for path, at := range map[string]string{"queues/a/b": "queue:///a/b", "topics/news.eu": "topic:///news.eu"} {
			call(path).is(200, at)
			d := <-delivered
			equal(t, [...]string{d.User, d.Text(), d.ContentType}, [...]string{"backend", bytes, c.queueType})
		}
	}
	equal(t, len(room.Members()), 1)
}

func TestTextArrivesAsUTF8(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{})
	delivered := make(chan *host.Delivered, 1)
	must(s.connect(host.Options{}).Queue("a").Consume(s.context(), func(d *host.Delivered) error {
		delivered <- d
		return nil
	}))
	const converted = "text/plain; charset=utf-8"
	for _, c := range []struct{ contentType, body, want, wantType string }{
		{"text/plain; charset=ISO-8859-1", "K\xf6ln", "Köln", converted},
		{"text/plain; charset=ISO-8859-1", "Grüße aus Köln", "Grüße aus Köln", converted},
		{"text/plain; charset=ISO-8859-1", "Gr\xfc\xdfe, \xc3\xa4", "Grüße, Ã¤", converted},
		{"text/plain; charset=ISO-8859-1", "hi", "hi", converted},
		{"text/html; charset=windows-1252", "日本 Á", "日本 Á", "text/html; charset=utf-8"},
		{"text/plain; charset=cp1252", "€", "€", converted},
		{"text/plain; charset=iso-8859-15", "\xa4", "€", converted},
		{"text/plain; charset=gbk", "\xd0\xbb\xd0\xbb", "谢谢", converted}, // valid UTF-8 too
		{form + "; charset=ISO-8859-1", "Köln", "Köln", ""},
		{`text/csv;Charset="cp1252"; header=absent`, "\x80", "€", "text/csv; charset=utf-8; header=absent"},
		{"text/plain; charset=Shift_JIS", "\x93\xfa\x96\x7b", "日本", converted},
		{"text/plain; charset=gb2312", "\xd6\xd0", "中", converted},
		{"text/plain; charset=utf-16le", "h\x00i\x00", "hi", converted},
		{"text/plain; charset=utf-16", "\xfe\xff\x4e\x00", "一", converted},
		{"text/plain; charset=utf-16", "\xff\xfe\x00\x4e", "一", converted},
		{"text/plain; charset=us-ascii", "Köln", "Köln", converted},
		{"application/json; charset=latin1", `["ö"]`, `["ö"]`, "application/json; charset=latin1"},
		{form + "; charset=latin1", "[\"\xf6\"]", `["ö"]`, "application/json"},
		{form + "; charset=latin1", "K\xf6ln", "Köln", ""},
		{"application/xml; charset=latin1", "\xf6", "\xf6", "application/xml; charset=latin1"},
	} {
		if s.call("POST queues/a", c.body, "Content-Type", c.contentType).is(200).status == 200 {
			d := <-delivered
			equal(t, [2]string{d.Text(), d.ContentType}, [2]string{c.want, c.wantType})
		}
	}
}

func TestMessageOptionsReachTheConsumer(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{Settings: withLogins()})
	s.call("POST topics/a?retain=true&priority=7&group=g&replyTo=queue:///r&correlationId=c&messageId=m"+
		"&type=t&ttl=600000&lastValue=l&header=x:1:2&header=y:&header=hyroute-user:root", "x").is(200)
	delivered := make(chan *host.Delivered, 1)
	must(s.connect(host.Options{}).Topic("a").Subscribe(s.context(), func(d *host.Delivered) error {
		delivered <- d
		return nil
	}))
	d := <-delivered
	equal(t, fmt.Sprintln(*d.Priority, d.Group, d.ReplyTo, d.CorrelationID, d.MessageID, d.Type, d.LastValue),
		"7 g queue:///r c m t l\n")
	equal(t, fmt.Sprint(d.User, d.Headers), "backendmap[x:1:2 y:]")
}

func TestAReceiverThatDoesNotTakeTheMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startInBubble(t, server.Config{})
		s.call("POST send/nobody", "x").is(404, `"code":"not-found"`, `"maybe":false`).after(10 * time.Second)
		s.call("POST send/destinations", "x").is(400, "unsupported-address")
		s.call("POST request/destinations/rooms", "x").is(400, "unsupported-address")
		s.call("POST send/queue:///a", "x").is(400)
		s.call("POST send/runtime://localhost/a/p2p", "x").is(400, "unsupported-address")
		s.call("POST send/nobody/registration", "x").is(400, "unsupported-address")
		s.call("POST send/comm://localhost/nobody/changes", "x").is(202, `{"delivered":false}`)

		s.connect(host.Options{Name: "deaf"})
		s.call("POST send/deaf", "x").is(504).after(10 * time.Second)
		s.connect(host.Options{Name: "mute", Listener: func(*host.Message) {}})
		s.call("POST request/mute", "x").is(504).after(10 * time.Second)
		s.call("POST request/mute?timeout=90000", "x").is(504).after(90 * time.Second) // beyond the read timeout
		s.connect(host.Options{Name: "strict", Policy: `{"message": {"rules": [{"decision": false}]}}`})
		s.call("POST send/strict", "x").is(403, `"code":"refused"`)
		s.connect(host.Options{Name: "failing", Listener: func(m *host.Message) { m.ReplyCode(418, m.Raw()) }})
		s.call("POST request/failing", `{"why":1}`).is(424, `"replyCode":418`, `"reply":{"why":1}`)
	})
}

func TestRequestsWithOneTokenRunSideBySide(t *testing.T) {
	t.Parallel()
	const parallel = 100 // more than the flows of a session
	s := start(t, server.Config{Settings: withLogins()})
	var running, calls sync.WaitGroup
	running.Add(parallel)
	stuck := make(chan struct{})
	defer close(stuck)
	s.connect(host.Options{Name: "worker", Concurrency: parallel + 1, Listener: func(m *host.Message) {
		if m.Text() == "stuck" {
			m.Reply("early")
			<-stuck
			return
		}
		running.Done()
		running.Wait()
		m.Reply(m.Text())
	}})
	s.call("POST request/worker"+patient, "stuck").is(200, "early")
	for i := range parallel {
		body := fmt.Sprint("job ", i)
		calls.Go(func() { equal(t, s.call("POST request/worker"+patient, body).is(200).body, body) })
	}
	calls.Wait()
}

func TestWhatTheNodeHasReadIsNotCalledEncrypted(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{})
	alice := s.connect(host.Options{Name: "alice", Listener: func(m *host.Message) { m.Reply(m.Encrypted) }})
	s.call("POST request/alice"+patient, "x").is(200, "false")
	equal(t, must(s.connect(host.Options{}).Request(s.context(), alice.Address(), "x")).Text(), "true")
}

func TestAMessageBackToTheCallerFails(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{})
	received := make(chan *host.Message, 1)
	s.connect(host.Options{Name: "alice", Listener: func(m *host.Message) { received <- m }})
	s.call("POST send/alice"+patient, "x").is(200)
	if _, err := (<-received).Reply("thanks").Wait(s.context()); !errors.Is(err, &host.Error{Code: host.Refused}) {
		t.Errorf("a message that nobody reads gave %v", err)
	}
}

func TestAFullQueueRefusesUntilItHasRoom(t *testing.T) {
	t.Parallel()
	settings := &destinations.Config{Settings: []destinations.Setting{{Match: "#", MaxMessages: 1}}}
	s := start(t, server.Config{Settings: settings})
	s.call("POST queues/a", "1").is(200)
	full := s.call("POST queues/a", "2", key, "k").is(503, `"reason":"queue-full"`, `"maybe":false`)
	equal(t, full.header.Get("Retry-After"), "1")
	c := testclient.ConnectNative(testclient.Login{Node: s})
	defer c.Close()
	must(c.Ask(testclient.Fields{"do": "purge", "at": "queue:///a"}, ""))
	equal(t, s.call("POST queues/a", "2", key, "k").is(200).replayed(), false)
	equal(t, fmt.Sprint(s.waiting("a")), "[2]")
}

func TestListingAndRemovingMembers(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{Settings: withLogins()})
	const name, members = "a/b c", "rooms/a%2Fb%20c/members"
	s.call("GET "+members, "").is(200, `"members":[]`)
	var rooms []*host.Room
	for _, user := range []string{"ann", "bob"} {
		me := s.connect(host.Options{Name: user})
		rooms = append(rooms, must(me.Join(s.context(), name, host.JoinOptions{State: user})))
	}
	var list struct{ Members []host.Member }
	must(0, json.Unmarshal([]byte(s.call("GET "+members, "").is(200).body), &list))
	if !slices.EqualFunc(list.Members, rooms[1].Members(), func(a, b host.Member) bool {
		a.Runtime = b.Runtime
		return fmt.Sprint(a) == fmt.Sprint(b)
	}) {
		t.Errorf("listed %v, but a member sees %v", list.Members, rooms[1].Members())
	}
	for i, member := range []string{url.PathEscape(rooms[0].Self().ID), "hyperty://localhost/bob"} {
		s.call("DELETE rooms/other/members/"+member, "").is(404)
		s.call("DELETE "+members+"/"+member, "").is(200, `{"removed":1}`)
		for range rooms[i].Events(s.context()) {
		}
		equal(t, rooms[i].Err().(*host.Error).Reason, "removed")
		s.call("DELETE "+members+"/"+member, "").is(404)
	}
	s.call("POST rooms/a%2Fb%20c/broadcast"+patient, "x").is(200, `{"recipients":0}`)
}

func TestHEADIsGETWithoutTheBody(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{Settings: withLogins()})
	for _, s := range []site{s, s.with("")} {
		for _, path := range []string{"openapi.json", "rooms/a/members", "queues/a", "nothing"} {
			get, head := s.call("GET "+path, ""), must(http.DefaultClient.Do(s.request("HEAD "+path, nil)))
			head.Body.Close()
			equal(t, head.StatusCode, get.status)
			for _, name := range []string{"Content-Type", "Content-Length", "Cache-Control", "Allow"} {
				equal(t, head.Header.Get(name), get.header.Get(name))
			}
		}
	}
}

func TestARoomWithASecretRefusesABroadcast(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{})
	must(s.connect(host.Options{}).Join(s.context(), "a", host.JoinOptions{Secret: secret, State: "private"}))
	s.call("POST rooms/a/broadcast", "x").is(409, `"reason":"wrong-secret"`, `"maybe":false`)
	s.call("GET rooms/a/members", "").is(200, `"state":null`)
}

func TestAReceiverThatRequiresEncryptionGetsTheMessage(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{Settings: withLogins()})
	alice := s.connect(host.Options{
		Name: "alice", Encryption: host.EncryptionRequire, Listener: func(m *host.Message) { m.Reply(m.User) },
	})
	s.call("POST request/alice"+patient, "x").is(200, "backend")
	room := must(alice.Join(s.context(), "a", host.JoinOptions{}))
	s.call("POST rooms/a/broadcast"+patient, "x").is(200, `{"recipients":1}`)
	for event := range room.Events(s.context()) {
		equal(t, event.(*host.RoomMessage).Text(), "x")
		return
	}
	t.Error("the broadcast did not arrive")
}

func TestABroadcastThatNoMemberConfirmsIsNoSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startInBubble(t, server.Config{})
		me := s.connect(host.Options{})
		frozen := must(me.Register(me.URL()+"/rooms/frozen", nil))
		must(me.Ask(s.context(), host.Draft{
			From: frozen.Address(), To: "hyperty://localhost/" + roomwire.Service,
			Value: roomwire.Request{Do: roomwire.Join, Room: "a", Address: me.Address()},
		}))
		s.call("POST rooms/a/broadcast", "x").is(504, `"maybe":true`).after(10 * time.Second)
		must(s.connect(host.Options{}).Join(s.context(), "a", host.JoinOptions{}))
		s.call("POST rooms/a/broadcast", "x").is(200).after(0)
	})
}

func TestANewTokenForEachCallKeepsWithinMemory(t *testing.T) {
	t.Parallel()
	settings := withLogins()
	settings.Limits.Memory = 64 << 20
	s := start(t, server.Config{Settings: settings})
	s.connect(host.Options{Name: "alice", Listener: func(m *host.Message) { m.Reply(m.User) }})
	for i := range 20 {
		user := fmt.Sprint("user", i)
		equal(t, s.with(token(user)).call("POST request/alice"+patient, "").is(200).body, user)
	}
	memory := s.Services().Budget
	if used := memory.UsedBy(budget.API); used > 2<<20 {
		t.Errorf("idle callers take %d bytes", used)
	}
	s.Close()
	equal(t, memory.UsedBy(budget.API), 0)
}

func TestAnIdleCallerIsReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		s := startInBubble(t, server.Config{Settings: withLogins()})
		s.connect(host.Options{Name: "alice", Listener: func(*host.Message) {}})
		s.call("POST send/alice", "x").is(200)
		memory := s.Services().Budget
		sweep := start.Add(40 * time.Second) // the first one after 30 idle seconds
		time.Sleep(time.Until(sweep) - time.Millisecond)
		equal(t, memory.UsedBy(budget.API) > 0, true)
		time.Sleep(time.Millisecond)
		synctest.Wait()
		equal(t, memory.UsedBy(budget.API), 0)
		s.call("POST send/alice", "x").is(200)
	})
}
