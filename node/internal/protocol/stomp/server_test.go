package stomp

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/stompheader"

	"golang.org/x/crypto/bcrypt"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/tests/protocoltest"
	"github.com/hyroute/hyroute/runtime/address"
)

// serve serves STOMP on this machine, and gives the address.
func serve(t *testing.T, s *Server, config string) string {
	t.Helper()
	c, err := destinations.ReadConfig(strings.NewReader(config))
	if err != nil {
		t.Fatal(err)
	}
	if s.Broker == nil {
		s.Broker = &broker.Memory{}
	}
	s.Auth = protocoltest.Authenticator(t, c)
	if s.Resolver, err = destinations.New("a.example", c, s.Broker); err != nil {
		t.Fatal(err)
	}
	return protocoltest.Listen(t, s.Serve)
}

type client struct {
	t *testing.T
	net.Conn
	in       *Reader
	early    []*Frame // messages that came before a receipt
	receipts int
}

// dial connects without a word.
func dial(t *testing.T, at string) *client {
	t.Helper()
	conn, err := net.Dial("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(timeouts.Short)); err != nil {
		t.Fatal(err)
	}
	return &client{t: t, Conn: conn, in: NewReader(conn, Limits{Headers: 200, Line: 1 << 20, Body: 1 << 25})}
}

// login connects, and says which version.
func login(t *testing.T, at string, v stompheader.Version, headers ...string) *client {
	t.Helper()
	c := dial(t, at)
	c.write("CONNECT\naccept-version:" + v.String() + "\nhost:x\n" + strings.Join(append(headers, ""), "\n") + "\n\x00")
	if f := c.next("CONNECTED"); v > stompheader.V10 && f.Value("version") != v.String() {
		t.Fatalf("%v", f)
	}
	c.in.Version = v
	return c
}

func (c *client) write(text string) {
	c.t.Helper()
	if _, err := io.WriteString(c.Conn, text); err != nil {
		c.t.Fatal(err)
	}
}

// next reads a frame, which is to be of that command.
func (c *client) next(command string) *Frame {
	c.t.Helper()
	if command == "MESSAGE" && len(c.early) > 0 {
		f := c.early[0]
		c.early = c.early[1:]
		return f
	}
	f, err := c.in.Read()
	if err != nil {
		c.t.Fatalf("no %s: %v", command, err)
	}
	for command == "RECEIPT" && f.Command == "MESSAGE" {
		c.early = append(c.early, f)
		if f, err = c.in.Read(); err != nil {
			c.t.Fatalf("no %s: %v", command, err)
		}
	}
	if f.Command != command {
		c.t.Fatalf("%s %v %s, and no %s", f.Command, f.Headers, f.Body, command)
	}
	return f
}

// do sends a frame and waits for its receipt.
func (c *client) do(command, body string, headers ...string) {
	c.t.Helper()
	if err := c.SetDeadline(time.Now().Add(timeouts.Short)); err != nil {
		c.t.Fatal(err)
	}
	c.receipts++
	receipt := fmt.Sprint("r", c.receipts)
	c.write(command + "\nreceipt:" + receipt + "\n" + strings.Join(append(headers, ""), "\n") + "\n" + body + "\x00")
	if f := c.next("RECEIPT"); f.Value("receipt-id") != receipt {
		c.t.Fatalf("%v", f)
	}
}

// refused waits for an ERROR, and that the connection is closed.
func (c *client) refused(message string) {
	c.t.Helper()
	f := c.next("ERROR")
	if f.Value("message") != message || len(f.Body) == 0 {
		c.t.Errorf("%v %s, and not %s", f.Headers, f.Body, message)
	}
	if f, err := c.in.Read(); err == nil {
		c.t.Errorf("%s after an ERROR", f.Command)
	}
}

// TestBadInput: each client gets its own error, and others do not notice.
func TestBadInput(t *testing.T) {
	at := serve(t, &Server{Limits: Limits{Headers: 32, Line: 100_000, Body: 1000}}, "")
	good := login(t, at, stompheader.V12)
	good.do("SUBSCRIBE", "", "destination:/topic/t", "id:1")
	for name, row := range map[string]struct{ frame, message string }{
		"an unknown command":                 {"JUMP\n\n\x00", "MALFORMED"},
		"a command without an end":           {strings.Repeat("X", 5000), "MALFORMED"},
		"a header without a colon":           {"SEND\nnonsense\n\n\x00", "MALFORMED"},
		"a header with a NUL":                {"SEND\ndestination:/queue/a\nx:a\x00b\n\n\x00", "MALFORMED"},
		"no line end behind the headers":     {"SEND\ndestination:/queue/a\x00", "MALFORMED"},
		"a header bomb":                      {"SEND\n" + strings.Repeat("a:b\n", 100) + "\n\x00", "MALFORMED"},
		"a header that does not end":         {"SEND\na:" + strings.Repeat("x", 200_000) + "\n", "MALFORMED"},
		"a name of 64 KiB and more":          {"SEND\ndestination:/queue/" + strings.Repeat("x", 70_000) + "\n\n\x00", "MALFORMED(too-long)"},
		"a body that is too long":            {"SEND\ndestination:/queue/a\ncontent-length:1001\n\n" + strings.Repeat("x", 1001) + "\x00", "MALFORMED"},
		"a body without length or end":       {"SEND\ndestination:/queue/a\n\n" + strings.Repeat("x", 40_000), "MALFORMED"},
		"no NUL behind the length":           {"SEND\ndestination:/queue/a\ncontent-length:2\n\nabc\x00", "MALFORMED"},
		"a length that is no number":         {"SEND\ndestination:/queue/a\ncontent-length:-1\n\n\x00", "MALFORMED"},
		"an escape that does not exist":      {"SEND\ndestination:/topic/a\\tb\n\n\x00", "MALFORMED(bad-escape)"},
		"a name that is not UTF-8":           {"SEND\ndestination:/topic/a\xff\n\n\x00", "MALFORMED(invalid-utf8)"},
		"a line end in a name":               {"SEND\ndestination:/topic/a\\nb\n\n\x00", "MALFORMED(control-char)"},
		"no destination":                     {"SEND\n\n\x00", "MALFORMED"},
		"an ACK of nothing":                  {"ACK\n\n\x00", "MALFORMED"},
		"a transaction that was not begun":   {"SEND\ndestination:/queue/a\ntransaction:t\n\n\x00", "TRANSACTION"},
		"CONNECT once more":                  {"CONNECT\naccept-version:1.2\n\n\x00", "MALFORMED"},
		"a selector that is not well formed": {"SUBSCRIBE\nid:1\ndestination:/topic/a\nselector:a = =\n\n\x00", "MALFORMED(selector)"},
	} {
		t.Run(name, func(t *testing.T) {
			c := login(t, at, stompheader.V12)
			c.t = t
			c.write(row.frame)
			c.refused(row.message)
			good.do("SEND", "still here", "destination:/queue/other")
		})
	}
	good.write("SEND\ndestination:/topic/t\n\nhello\x00")
	if m := good.next("MESSAGE"); string(m.Body) != "hello" {
		t.Errorf("%s", m.Body)
	}
}

func TestFirstFrame(t *testing.T) {
	at := serve(t, &Server{}, "")
	for frame, message := range map[string]string{
		"SEND\ndestination:a\n\n\x00":                          "NOT_CONNECTED",
		"CONNECT\naccept-version:2.0\n\n\x00":                  "VERSION",
		"CONNECT\naccept-version:1.2\nheart-beat:soon\n\n\x00": "MALFORMED",
		"GET / HTTP/1.1\r\n":                                   "MALFORMED",
	} {
		c := dial(t, at)
		c.write(frame)
		c.refused(message)
	}
	c := dial(t, at)
	c.write("CONNECT\naccept-version:3.0\n\n\x00")
	if f := c.next("ERROR"); f.Value("version") != "1.0,1.1,1.2" {
		t.Errorf("%v", f.Headers)
	}
	// A client that goes in the middle of a frame is nobody's fault.
	c = dial(t, at)
	c.write("CONNECT\nacc")
	c.Close()
	login(t, at, stompheader.V12)
}

// A client that promised heart-beats and is silent is put out, and told why; one that wants them gets them.
func TestHeartBeats(t *testing.T) {
	at := serve(t, &Server{Beat: 50 * time.Millisecond}, "")
	silent := login(t, at, stompheader.V12, "heart-beat:10,0")
	silent.refused("HEARTBEAT")
	c := login(t, at, stompheader.V12, "heart-beat:0,10")
	if b, err := c.in.in.ReadByte(); err != nil || b != '\n' {
		t.Errorf("%q, %v, and no heart-beat", b, err)
	}
}

// The same name in each version, and values with colons that go out escaped.
func TestColons(t *testing.T) {
	at := serve(t, &Server{}, "")
	for v, name := range map[stompheader.Version]string{stompheader.V12: `queue\c//foo`, stompheader.V11: "queue://foo", stompheader.V10: "queue://foo"} {
		c := login(t, at, v)
		c.do("SUBSCRIBE", "", "destination:/queue/foo", "id:1")
		c.do("SEND", "x", "destination:"+name, "reply-to:/queue/a")
		m := c.next("MESSAGE")
		if m.Value("reply-to") != "queue:///a" || m.Value("destination") != "/queue/foo" {
			t.Errorf("%v: %v", v, m.Headers)
		}
		c.do("DISCONNECT", "")
	}
	// In 1.0 a backslash is itself.
	c := login(t, at, stompheader.V10)
	c.do("SUBSCRIBE", "", `destination:a\c`)
	c.do("SEND", "x", `destination:a\c`)
	if m := c.next("MESSAGE"); m.Value("destination") != `a\\c` {
		t.Errorf("%v", m.Headers)
	}
}

// Subscriptions of one id on two connections are two.
func TestOneIDOnTwoConnections(t *testing.T) {
	at := serve(t, &Server{}, "")
	clients := []*client{login(t, at, stompheader.V12), login(t, at, stompheader.V12)}
	for _, c := range clients {
		c.do("SUBSCRIBE", "", "destination:/topic/news.1", "id:sub-0")
	}
	sender := login(t, at, stompheader.V12)
	for n := range 4 {
		sender.do("SEND", fmt.Sprint(n), "destination:/topic/news.1")
	}
	for _, c := range clients {
		for n := range 4 {
			if m := c.next("MESSAGE"); string(m.Body) != fmt.Sprint(n) {
				t.Errorf("%s is not %d", m.Body, n)
			}
		}
	}
}

func TestAcknowledgements(t *testing.T) {
	at := serve(t, &Server{}, "")
	sender := login(t, at, stompheader.V12)
	for n := range 6 {
		sender.do("SEND", fmt.Sprint(n), "destination:/queue/q")
	}
	c := login(t, at, stompheader.V12)
	c.do("SUBSCRIBE", "", "destination:/queue/q", "id:1", "ack:client", "prefetch-count:3")
	var ids []string
	for n := range 3 {
		m := c.next("MESSAGE")
		if string(m.Body) != fmt.Sprint(n) || m.Value("redelivered") != "" {
			t.Errorf("%v %s", m.Headers, m.Body)
		}
		ids = append(ids, m.Value("ack"))
	}
	c.do("ACK", "", "id:"+ids[1]) // and the one before it
	for n := 3; n < 5; n++ {
		if m := c.next("MESSAGE"); string(m.Body) != fmt.Sprint(n) {
			t.Errorf("%s is not %d", m.Body, n)
		}
	}
	c.do("NACK", "", "id:"+ids[2])
	if m := c.next("MESSAGE"); string(m.Body) != "2" || m.Value("redelivered") != "true" {
		t.Errorf("%v %s", m.Headers, m.Body)
	}
	c.do("DISCONNECT", "")
	// Another one gets what was not acknowledged, in its order.
	d := login(t, at, stompheader.V11)
	d.do("SUBSCRIBE", "", "destination:/queue/q", "id:1", "ack:client-individual")
	for _, want := range []string{"2", "3", "4", "5"} {
		m := d.next("MESSAGE")
		if string(m.Body) != want || (m.Value("redelivered") == "true") != (want != "5") {
			t.Errorf("%v %s, and not %s", m.Headers, m.Body, want)
		}
		d.do("ACK", "", "message-id:"+m.Value("message-id"), "subscription:1")
	}
}

func TestTransactions(t *testing.T) {
	at := serve(t, &Server{}, "")
	c := login(t, at, stompheader.V12)
	c.do("SUBSCRIBE", "", "destination:/queue/q", "id:1", "ack:client-individual")
	c.do("BEGIN", "", "transaction:no")
	c.do("SEND", "no", "destination:/queue/q", "transaction:no")
	c.do("ABORT", "", "transaction:no")
	c.do("BEGIN", "", "transaction:yes")
	c.do("SEND", "yes", "destination:/queue/q", "transaction:yes")
	c.do("SEND", "first", "destination:/queue/q")
	first := c.next("MESSAGE")
	c.do("ACK", "", "id:"+first.Value("ack"), "transaction:yes")
	c.write("COMMIT\ntransaction:yes\n\n\x00")
	if m := c.next("MESSAGE"); string(first.Body) != "first" || string(m.Body) != "yes" {
		t.Errorf("%s, %s", first.Body, m.Body)
	}
}

// What a client calls a temporary queue is its own, and goes with it; others answer to it by its full name.
func TestTemporaryQueues(t *testing.T) {
	s := &Server{}
	at := serve(t, s, "")
	asker, other, answerer := login(t, at, stompheader.V12), login(t, at, stompheader.V12), login(t, at, stompheader.V12)
	for _, c := range []*client{asker, other} {
		c.do("SUBSCRIBE", "", "destination:/temp-queue/answers", "id:1")
	}
	answerer.do("SUBSCRIBE", "", "destination:/queue/questions", "id:1")
	asker.do("SEND", "?", "destination:/queue/questions", "reply-to:/temp-queue/answers")
	to := answerer.next("MESSAGE").Value("reply-to")
	if !strings.HasPrefix(to, "temp-queue:///") {
		t.Fatalf("answers go to %s", to)
	}
	answerer.do("SEND", "!", "destination:"+strings.ReplaceAll(to, ":", `\c`))
	if m := asker.next("MESSAGE"); string(m.Body) != "!" || m.Value("destination") != "/temp-queue/answers" {
		t.Errorf("%v %s", m.Headers, m.Body)
	}
	asker.Close()
	queue, err := address.Queue(to)
	testbed.Check(t, err)
	testbed.Eventually(t, "the end of the queue", func() bool { return !s.Broker.Has(queue) })
	answerer.do("SEND", "late", "destination:"+strings.ReplaceAll(to, ":", `\c`)) // it is dropped, with a receipt
}

func TestDurableSubscription(t *testing.T) {
	at := serve(t, &Server{}, "")
	sender := login(t, at, stompheader.V12)
	for _, header := range []string{"durable-subscription-name:s", "activemq.subscriptionName:a"} {
		c := login(t, at, stompheader.V12, "client-id:me")
		c.do("SUBSCRIBE", "", "destination:/topic/t", "id:1", header)
		c.do("DISCONNECT", "")
		sender.do("SEND", "while away", "destination:/topic/t")
		c = login(t, at, stompheader.V12, "client-id:me")
		c.write("SUBSCRIBE\ndestination:/topic/t\nid:1\n" + header + "\n\n\x00")
		if m := c.next("MESSAGE"); string(m.Body) != "while away" {
			t.Errorf("%s", m.Body)
		}
		c.do("UNSUBSCRIBE", "", "id:1", header)
	}
	c := login(t, at, stompheader.V12)
	c.write("SUBSCRIBE\ndestination:/topic/t\nid:1\ndurable-subscription-name:s\n\n\x00")
	c.refused("MALFORMED")
}

// X14: who may create but not send leaves nothing behind.
func TestRights(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte("p"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{}
	at := serve(t, s, `users: [{name: u, passcode: "`+string(hash)+`", rights: [{pattern: "#", createAddress: true}]}]`)
	c := dial(t, at)
	c.write("CONNECT\naccept-version:1.2\nlogin:u\npasscode:wrong\n\n\x00")
	c.refused("NOT_AUTHORIZED(login)")
	c = login(t, at, stompheader.V12, "login:u", "passcode:p")
	c.write("SEND\ndestination:/queue/x14\n\n\x00")
	c.refused("NOT_AUTHORIZED(send)")
	if r, err := s.Resolver.Resolve(destinations.Request{Transport: destinations.JMS, Name: "x14", Type: "anycast", Use: destinations.Send}); err != nil || r.Effect != destinations.Made {
		t.Errorf("%v, %v", r, err)
	}
}

// FuzzFrame reads any bytes: what is taken comes back when it is written.
func FuzzFrame(f *testing.F) {
	for _, seed := range []string{
		"SEND\ndestination:/queue/a\n\nbody\x00", "\n\r\nSEND\r\na:b\r\ncontent-length:3\r\n\r\na\x00b\x00", "CONNECT\n\n\x00", "SEND\na\\cb:\\n\\\\\\r\n\n\x00", "ACK\n", "\x00",
	} {
		f.Add([]byte(seed))
	}
	limits := Limits{Headers: 8, Line: 64, Body: 256}
	f.Fuzz(func(t *testing.T, in []byte) {
		for _, v := range []stompheader.Version{stompheader.V10, stompheader.V11, stompheader.V12} {
			r := NewReader(strings.NewReader(string(in)), limits)
			r.Version = v
			frame, err := r.Read()
			if err != nil {
				continue
			}
			if _, ok := frame.Get("content-length"); ok {
				continue // it is written by itself
			}
			if v < stompheader.V12 && strings.Contains(fmt.Sprint(frame.Headers), "\r") {
				continue // that can not be said
			}
			again := NewReader(strings.NewReader(string(frame.Append(nil, v))), Limits{Headers: 9, Line: 200, Body: 256})
			again.Version = v
			got, err := again.Read()
			if err != nil {
				t.Fatalf("%v %q: %v", v, in, err)
			}
			if len(frame.Body) > 0 {
				got.Headers = got.Headers[:len(got.Headers)-1]
			}
			if got.Command != frame.Command || fmt.Sprint(got.Headers) != fmt.Sprint(frame.Headers) || string(got.Body) != string(frame.Body) {
				t.Errorf("%v: %q is %v, and written %v", v, in, frame, got)
			}
		}
	})
}
