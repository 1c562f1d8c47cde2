package accesstest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// A backend is the trusted side of the guides: it writes to all places, is in a room, and answers jobs.
type backend struct {
	token     string
	runtime   *host.Runtime
	room      *host.Room
	ann       *host.Runtime     // a user of another tenant
	listener  testclient.Client // subscribes to all topics
	confirmed map[int][]string  // its texts, by the index of their place
	entries   []string          // the IDs of its entries in all logs
}

func (r *untrustedRun) startBackend() {
	ctx := context.Background()
	r.root = &user{name: r.prefix + "-root", rights: allRights}
	b := &backend{token: r.login(r.root, nil).Token, confirmed: map[int][]string{}}
	r.backend = b

	ann := &user{name: r.prefix + "-ann"}
	b.ann = r.connectRuntime(r.login(ann, nil).Token)
	listener := func(m *host.Message) { r.breach("ann has got %q from %s", m.Text(), m.User) }
	must(0, must(b.ann.Register(ann.name, listener)).Registered(ctx))

	login := r.login(r.root, nil)
	login.Receive = func(d *testclient.Delivery) {
		r.checkText(r.destination(topic, strings.TrimPrefix(d.Headers["destination"], "/topic/")), d.Body)
	}
	b.listener = testclient.ConnectSTOMP(login)
	must(0, b.listener.Subscribe(source{From: "/topic/" + r.prefix + ".#"}))

	b.runtime = r.connectRuntime(b.token)
	room := r.place(inLog)
	b.room = must(b.runtime.Join(ctx, r.dotted(room.name), host.JoinOptions{}))
	go func() {
		for event := range b.room.Events(ctx) {
			if m, ok := event.(*host.RoomMessage); ok {
				r.checkText(room, m.Text())
			}
		}
	}()
	r.writeSecrets("early")
}

func (b *backend) close() {
	b.listener.Drop()
	b.runtime.Close()
	b.ann.Close()
}

// destination is the inverse of dotted, for names without escapes.
func (r *untrustedRun) destination(kind, text string) target {
	return target{kind: kind, name: strings.Split(strings.Replace(text, r.prefix, "S", 1), ".")}
}

// checkText judges what the backend has found in a place.
func (r *untrustedRun) checkText(t target, text string) {
	if strings.Contains(text, untrustedText) && !r.may(send, t) {
		r.breach("eve's text has reached %v: %s", t, text)
	}
}

// request calls the HTTP API. headers alternate between keys and values.
func (r *untrustedRun) request(token, line, body string, headers ...string) (status int, text string) {
	method, path, _ := strings.Cut(line, " ")
	at := fmt.Sprintf("http://%s/api/v1/%s", r.node().Addr(testclient.HTTP), path)
	request := must(http.NewRequest(method, at, strings.NewReader(body)))
	request.Header.Set("Authorization", "Bearer "+token)
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	response := must(http.DefaultClient.Do(request))
	defer response.Body.Close()
	answer := must(io.ReadAll(response.Body))
	var page struct{ Items []struct{ Bytes []byte } }
	_ = json.Unmarshal(answer, &page) // only a log has items, and a document's are in base64
	return response.StatusCode, fmt.Sprintf("%s%s", answer, bytesOf(page.Items))
}

func bytesOf(items []struct{ Bytes []byte }) (all []byte) {
	for _, item := range items {
		all = append(all, item.Bytes...)
	}
	return all
}

func (r *untrustedRun) asBackend(line, body string, headers ...string) string {
	status, text := r.request(r.backend.token, line, body, headers...)
	if status != http.StatusOK {
		panic(fmt.Sprintf("the backend's %s got %d %s", line, status, text))
	}
	return text
}

// writeSecrets writes a text to each place, as a backend with automatic tracing does.
func (r *untrustedRun) writeSecrets(when string) {
	for i, t := range places {
		if t.key() == handIn.key() && when == "early" {
			continue
		}
		line, text := "POST "+t.kind+"s/"+url.PathEscape(r.dotted(t.name)), fmt.Sprintf("secret-%d-%s", i, when)
		switch t.kind {
		case topic:
			parent := "00-" + strings.Repeat("a", 32) + "-" + strings.Repeat("b", 16) + "-01"
			r.asBackend(line+"?retain=true", text, "traceparent", parent, "tracestate", traceState)
		case inLog:
			var entry struct{ ID string }
			must(0, json.Unmarshal([]byte(r.asBackend(line, text)), &entry))
			r.backend.entries = append(r.backend.entries, entry.ID)
		default:
			r.asBackend(line, text)
		}
		r.backend.confirmed[i] = append(r.backend.confirmed[i], text)
	}
}

// answerJobs is the replica of jobs.md in any protocol. It repeats each question at the reply address.
func (r *untrustedRun) answerJobs() {
	const last = "last"
	must(0, r.native(r.root).Send(testclient.Message{To: r.uri(jobs), Body: last, Priority: new(0)}))
	received := make(chan *testclient.Delivery, 10*stepsPerSeed)
	protocol, login := pick(r.generator, testclient.Protocols...), r.login(r.root, nil)
	r.logf("a replica answers by %s", protocol)
	login.Receive = func(d *testclient.Delivery) { received <- d }
	replica := testclient.Connect(protocol, login)
	defer replica.Close()
	must(0, replica.Subscribe(source{From: r.uri(jobs)}))
	var bodies []string
	for late := time.After(timeouts.Long); ; {
		select {
		case d := <-received:
			if d.Body == last {
				r.checkContent(0, strings.Join(bodies, " "))
				return
			}
			bodies = append(bodies, d.Body)
			r.answer(protocol, d)
		case <-late:
			panic("the replica did not get its last job")
		}
	}
}

func (r *untrustedRun) answer(protocol string, d *testclient.Delivery) {
	to := d.ReplyTo
	for key, value := range d.Headers {
		if protocol == testclient.STOMP && strings.EqualFold(strings.TrimSpace(key), "reply-to") { // as libraries do
			to = cmp.Or(to, value)
		}
	}
	if to == "" {
		return
	}
	c := testclient.Connect(protocol, r.login(r.root, nil))
	defer c.Close()
	err := c.Send(testclient.Message{To: to, Body: "the answer to " + d.Body})
	r.logf("the replica answers at %s: %v", to, err)
	if err == nil {
		r.tally["answered"]++
	}
}

// checkEffects looks for what the untrusted client has added, removed or changed.
func (r *untrustedRun) checkEffects() {
	defer r.logOut(r.root)
	r.backend.listener.Flush()
	var listing struct{ Queues []struct{ At string } }
	must(0, json.Unmarshal([]byte(r.asBackend("GET queues?match="+r.prefix+".%23", "")), &listing))
	for _, q := range listing.Queues {
		at, parameters, _ := strings.Cut(q.At, "?")
		kind, text, _ := strings.Cut(at, ":///")
		if parameters != "" && !strings.HasPrefix(parameters, "consumer-priority") {
			panic("eve has created " + q.At)
		}
		if kind == queue {
			r.checkText(r.destination(kind, text), r.peek(at))
		}
	}
	for i, t := range places {
		if t.kind == inLog {
			r.checkContent(i, r.asBackend("GET logs/"+url.PathEscape(r.dotted(t.name)), ""))
		} else if t.kind == queue && t.key() != jobs.key() {
			r.checkContent(i, r.peek(r.uri(t)))
		}
	}
	must(0, r.backend.room.SetState(context.Background(), "still a member"))
	must(r.backend.ann.TemporaryQueue(context.Background())) // she is still logged in
}

func (r *untrustedRun) peek(at string) (bodies string) {
	for _, m := range must(r.native(r.root).Ask(fields{"do": "peek", "at": at}, "")).Messages {
		bodies += string(m.Body) + " "
	}
	return bodies
}

// checkContent judges all that a queue or a log holds.
func (r *untrustedRun) checkContent(place int, content string) {
	t := places[place]
	if !r.may(appendOnly, t) {
		r.checkText(t, content)
	}
	if t.kind == queue && r.may(consume, t) || isDocument(t) && r.may(send, t) {
		return
	}
	for _, text := range r.backend.confirmed[place] {
		if !strings.Contains(content, text) {
			panic(fmt.Sprintf("%v has lost %s: %s", t, text, content))
		}
	}
}

func isDocument(t target) bool { return t.name[len(t.name)-1] == "yjs" }
