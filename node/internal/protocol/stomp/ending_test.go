package stomp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/stompheader"
)

// An ERROR is the last that a client gets, also where more waits for it, and that stays for others.
func TestNothingFollowsAnError(t *testing.T) {
	at := serve(t, &Server{}, "")
	const messages, batch = 50_000, 1000
	sender := login(t, at, stompheader.V12)
	for range messages / batch { // a receipt for each, so that no single wait is long on a slow machine
		sender.write(strings.Repeat("SEND\ndestination:/queue/q\n\nx\x00", batch-1))
		sender.do("SEND", "x", "destination:/queue/q")
	}
	sender.do("DISCONNECT", "")
	c := login(t, at, stompheader.V12)
	c.write("SUBSCRIBE\nid:1\ndestination:/queue/q\n\n\x00" + "JUMP\n\n\x00")
	got := 0
	for {
		f, err := c.in.Read()
		if err != nil {
			t.Fatalf("no ERROR: %v", err)
		}
		if f.Command == "ERROR" {
			break
		}
		got++
	}
	if f, err := c.in.Read(); err == nil {
		t.Errorf("%s after an ERROR", f.Command)
	}
	d := login(t, at, stompheader.V12)
	d.write("SUBSCRIBE\nid:1\ndestination:/queue/q\n\n\x00")
	for range messages - got {
		d.next("MESSAGE")
	}
}

// What was on its way to a client that unsubscribed and died without reading is not lost.
func TestUnsubscribedAndDead(t *testing.T) {
	at := serve(t, &Server{}, "")
	sender, observer := login(t, at, stompheader.V12), login(t, at, stompheader.V12)
	const messages = 30
	large := strings.Repeat("x", 1<<20) // more than any socket takes by itself
	for n := range messages {
		sender.do("SEND", fmt.Sprint(n, " ", large), "destination:/queue/q")
	}
	observer.do("SUBSCRIBE", "", "destination:/queue/seen", "id:1")
	c := login(t, at, stompheader.V12)
	c.write("SUBSCRIBE\nid:1\ndestination:/queue/q\nack:client\n\n\x00")
	c.next("MESSAGE")
	c.write("SEND\ndestination:/queue/seen\n\n\x00" + "UNSUBSCRIBE\nid:1\n\n\x00")
	observer.next("MESSAGE")
	c.Close()
	d := login(t, at, stompheader.V12)
	d.write("SUBSCRIBE\nid:1\ndestination:/queue/q\n\n\x00")
	for n := range messages {
		if m := d.next("MESSAGE"); !strings.HasPrefix(string(m.Body), fmt.Sprint(n, " ")) {
			t.Fatalf("%.5s is not %d", m.Body, n)
		}
	}
}

// What a client had is marked when it comes again, also if it was written together with something that never arrived.
func TestHalfWritten(t *testing.T) {
	at := serve(t, &Server{}, "")
	sender := login(t, at, stompheader.V12)
	large := strings.Repeat("x", 12<<20) // more than any socket takes by itself
	for _, body := range []string{large, "small", large} {
		sender.do("SEND", body, "destination:/queue/q")
	}
	c := login(t, at, stompheader.V12)
	c.write("SUBSCRIBE\nid:1\ndestination:/queue/q\nack:client\n\n\x00")
	c.next("MESSAGE")
	if m := c.next("MESSAGE"); string(m.Body) != "small" {
		t.Fatalf("%.9s", m.Body)
	}
	c.Close()
	d := login(t, at, stompheader.V12)
	d.write("SUBSCRIBE\nid:1\ndestination:/queue/q\n\n\x00")
	for range 2 {
		if m := d.next("MESSAGE"); m.Value("redelivered") != "true" {
			t.Errorf("%.9s came again without a mark", m.Body)
		}
	}
}
