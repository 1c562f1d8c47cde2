package endurance_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/node/server"
)

// httpCaller calls the HTTP API as a new user, with a new idempotency key for each call.
func (r *round) httpCaller() {
	token := tokenFor(r.name, time.Hour)
	call := func(method, route, body string) error {
		url := fmt.Sprintf("http://%s/api/v1/%s", r.node.Addr(server.HTTP), route)
		request := must(http.NewRequestWithContext(r.ctx, method, url, strings.NewReader(body)))
		request.Header.Set("Authorization", "Bearer "+token)
		request.Header.Set("Idempotency-Key", fmt.Sprint(r.texts.Add(1)))
		response := must(r.http.Do(request))
		defer response.Body.Close()
		answer := must(io.ReadAll(response.Body))
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("%s %s: %s", method, route, answer)
		}
		return nil
	}
	check(call(http.MethodPost, "request/backend", r.name))
	for _, route := range []string{"topics/news." + r.name, "rooms/lobby/broadcast"} {
		r.deliver(func(text string) error { return call(http.MethodPost, route, text) })
	}
	check(call(http.MethodPost, "logs/"+r.name+"?number=1&writer="+r.name, r.name))
	check(call(http.MethodGet, "logs/"+r.name, ""))
	check(call(http.MethodDelete, "logs/"+r.name, ""))
}

// connectBridges connects a long-lived publisher for each of the standard protocols.
func (w *world) connectBridges(t *testing.T) {
	w.bridges = map[string]testclient.Client{}
	for _, protocol := range []string{testclient.STOMP, testclient.MQTT, testclient.AMQP} {
		l := &line{open: w.dial}
		w.bridges[protocol] = testclient.Connect(protocol, testclient.Login{
			Node: w.servers[w.nodes-1], ID: protocol, Token: tokenFor(protocol, 10*longestRetention), Dial: l.dial,
		})
		check(l.conns[0].SetDeadline(time.Time{}))
		t.Cleanup(w.bridges[protocol].Drop)
	}
}

// protocolClients connects a subscriber that closes, and one that vanishes before it has acknowledged its message.
func (r *round) protocolClients(protocol, topicPrefix string) {
	for _, vanishes := range []bool{false, true} {
		name := fmt.Sprint(r.name, vanishes)
		l := &line{open: r.dial}
		client := testclient.Connect(protocol, testclient.Login{
			Node: r.node, ID: name, Token: tokenFor(name, time.Hour), Dial: l.dial, Manual: vanishes,
			Durable: vanishes && protocol == testclient.MQTT, // only MQTT's sessions expire
			Receive: func(d *testclient.Delivery) { r.arrived(d.Body) },
		})
		source := testclient.Source{From: topicPrefix + name}
		if !vanishes {
			source.Group = name
		}
		check(client.Subscribe(source))
		for _, sender := range []testclient.Client{client, r.bridges[protocol]} {
			r.deliver(func(text string) error {
				return sender.Send(testclient.Message{To: source.From, Body: text, Group: name, Indirect: true})
			})
		}
		if vanishes {
			l.cut()
			client.Drop()
		} else {
			client.Close()
		}
	}
}
