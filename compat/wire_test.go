package compat

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/control"
)

// TestWire has every client talk to every other, in both versions and languages. The node is upgraded first.
func TestWire(t *testing.T) {
	release, current := startWithRelease(t)
	drivers := []*testbed.Driver{release.StartGo(t), release.StartJS(t), current.StartGo(t), current.StartJS(t)}
	node := current.StartNode(t).URL()
	for _, from := range drivers {
		for _, to := range drivers {
			t.Run(from.Name+" to "+to.Name, func(t *testing.T) {
				options := control.Options{URL: node, Direct: from.Language == "go" && to.Language == "go"}
				receiver := to.Connect(t, options).Listen()
				options.Name = testbed.Unique("sender")
				sender := from.Connect(t, options)
				exchangeMessages(t, sender, receiver)
				passBlockedEndpoint(t, sender, receiver)
				useDestinations(t, sender, receiver)
				if options.Direct {
					goDirect(t, sender, receiver)
				}
				expectNoLoss(t, sender, receiver)
			})
		}
	}
}

func delivered(t *testing.T, event control.Event) control.Event {
	t.Helper()
	if event.Error != "" {
		t.Fatalf("%s %s: %s", event.Kind, event.ID, event.Error)
	}
	return event
}

func expectNoLoss(t *testing.T, runtimes ...*testbed.Runtime) {
	t.Helper()
	for _, r := range runtimes {
		for _, event := range r.Events(control.Reset, control.Gap) {
			t.Errorf("%s reported a %s", r.Driver.Name, event.Kind)
		}
	}
}

// numbered is the body of message n. Every tenth spans several frames.
func numbered(n int) string {
	if n%10 == 5 {
		return fmt.Sprint(n, strings.Repeat(".", 150_000))
	}
	return fmt.Sprint(n)
}

func postNumbers(from *testbed.Runtime, to string, first, end int) (ids []string) {
	for n := first; n < end; n++ {
		ids = append(ids, from.Post(control.Call{Kind: "send", To: to, Body: numbered(n), Deadline: 120_000}))
	}
	return ids
}

func awaitDelivered(t *testing.T, from *testbed.Runtime, ids []string) {
	t.Helper()
	for _, id := range ids {
		delivered(t, from.Await(control.Settled, id))
	}
}

func expectNumbers(t *testing.T, received []control.Event, first int) {
	t.Helper()
	for i, event := range received {
		if event.Body != numbered(first+i) {
			t.Fatalf("received %.20q (%d bytes), want message %d", event.Body, len(event.Body), first+i)
		}
	}
}

func exchangeMessages(t *testing.T, sender, receiver *testbed.Runtime) {
	awaitDelivered(t, sender, postNumbers(sender, receiver.Address, 0, 100))
	expectNumbers(t, receiver.AwaitN(control.Received, 100), 0)
	for _, form := range []string{"text", "bytes", "json"} {
		call := control.Call{Kind: "request", To: receiver.Address, Form: form, Body: `{"a":[1,"é"]}`, Lane: form}
		if got := delivered(t, sender.Call(call)); got.Form != form || got.Body != call.Body {
			t.Errorf("a %s request was answered with %s %q", form, got.Form, got.Body)
		}
	}
}

// passBlockedEndpoint has messages taken and refused out of order.
func passBlockedEndpoint(t *testing.T, sender, receiver *testbed.Runtime) {
	slow := receiver.Do("register", receiver.URL+"/slow").To
	ids := []string{
		sender.Post(control.Call{Kind: "send", To: slow, Body: `{"id":"blocking","gate":"g"}`}),
		sender.Post(control.Call{Kind: "send", To: slow, Body: `{"id":"queued"}`}),
		sender.Post(control.Call{Kind: "send", To: receiver.Address, Body: `{"id":"passing"}`}),
	}
	refused := sender.Post(control.Call{Kind: "send", To: receiver.URL + "/nobody"})
	receiver.Await(control.Received, "blocking")
	receiver.Await(control.Handled, "passing")
	receiver.Do("unblock", "g")
	awaitDelivered(t, sender, ids)
	if got := sender.Await(control.Settled, refused); got.Code != "no-listener" || got.Maybe {
		t.Errorf("a send to nobody: %+v", got)
	}
}

func useDestinations(t *testing.T, sender, receiver *testbed.Runtime) {
	for _, kind := range []string{"queue", "topic"} {
		name, body := testbed.Unique(kind+":///wire"), `{"id":"`+kind+`"}`
		receiver.Do("consume", name)
		delivered(t, sender.Call(control.Call{Kind: "publish", To: name, Body: body, Headers: map[string]string{"k": "v"}}))
		if got := receiver.Await(control.Received, kind); got.Body != body || got.Headers["k"] != "v" {
			t.Errorf("from a %s: %+v", kind, got)
		}
	}
}

func goDirect(t *testing.T, sender, receiver *testbed.Runtime) {
	for end := time.Now().Add(testbed.Timeout); time.Now().Before(end); {
		if delivered(t, sender.Call(control.Call{Kind: "send", To: receiver.Address})).Path == "direct" {
			return
		}
	}
	t.Error("no message took the direct path")
}
