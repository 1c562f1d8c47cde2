package httpapi_test

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

func TestBadInputNamesItsCause(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{})
	for _, c := range []struct {
		line, contentType, body string
		status                  int
		cause                   string
	}{
		{"POST queues/a", form, `{text: 1}`, 400, "text/plain"},
		{"POST queues/a", "application/json", ``, 400, "not valid JSON"},
		{"POST queues/a", "application/json", `1 2`, 400, "not valid JSON"},
		{"POST queues/a", "application/json", "\"\xff\"", 400, "UTF-8"},
		{"POST queues/a", "application/json", strings.Repeat("[", 1<<20), 400, "deeper than 128"},
		{"POST queues/a", "application/cbor", strings.Repeat("\x81", 1<<20), 400, "nested level"},
		{"POST queues/a", "text/plain", "\xff", 400, "UTF-8"},
		{"POST queues/a", "text/plain; charset=utf-16le", "abc", 400, "not valid utf-16le"},
		{"POST queues/a", "text/plain; charset=shift_jis", "\x82", 400, "not valid shift_jis"},
		{"POST queues/a", "text/plain; charset=utf-7", "K+APY-ln", 415, "utf-7"},
		{"POST queues/a", "text/plain; charset=unheard-of", "K\xf6ln", 415, "unheard-of"},
		{"POST queues/a", "text/plain; charset=utf-16", "h\x00i\x00", 400, "byte order mark"},
		{"POST queues/a", "text/plain; charset=utf-32", "h\x00\x00\x00", 415, "utf-32"},
		{"POST queues/a", "text/plain; charset", "a", 400, "malformed"},
		{"POST queues/a", "application/json; charset=latin1", "[\"\xf6\"]", 400, "UTF-8"},
		{"POST batch", "application/json; charset=latin1", "[\"\xf6\"]", 400, "UTF-8"},
		{"POST queues/a", form, "{\"city\": \"K\xf6ln\"}", 400, "not UTF-8"},
		{"POST queues/a", "", " [K\xf6ln", 400, "not UTF-8"},
		{"POST queues/a", "", "\xff\xfe{\x00}\x00", 400, "not UTF-8"},
		{"POST queues/a?tll=1", "", "", 400, "tll"},
		{"POST queues/a?ttl=1&ttl=2", "", "", 400, "more than once"},
		{"POST queues/a?ttl=1&delay=1", "", "", 400, "exceed"},
		{"POST queues/a?priority=high", "", "", 400, "0 to 9"},
		{"POST queues/a?retain=maybe", "", "", 400, "true or false"},
		{"POST queues/a?header=x", "", "", 400, "NAME:VALUE"},
		{"POST queues/a?group=%ff", "", "", 400, "UTF-8"},
		{"POST queues/a?a=%", "", "", 400, "malformed"},
		{"POST queues/%ff", "", "", 400, "UTF-8"},
		{"POST queues/topic:///a", "", "", 400, "TYPE_CONFLICT"},
		{"POST topics/a.%23", "", "", 400, "wildcard"},
		{"POST send/a%20b", "", "", 400, "bad-address"},
		{"POST rooms/%00/broadcast", "", "", 400, "room name"},
		{"POST rooms/a/broadcast", "", strings.Repeat("x", 1<<20+1), 413, "1048576"},
		{"GET topics/a", "", "", 405, "POST"},
		{"POST queues/", "", "", 404, "openapi.json"},
		{"POST rooms/a/broadcast/", "", "", 404, "openapi.json"},
	} {
		s.call(c.line, c.body, "Content-Type", c.contentType).is(c.status, c.cause)
	}
	s.call("POST queues/a", "x", "Content-Encoding", "gzip").is(415)
	s.call("POST queues/a", "x", key, strings.Repeat("k", 256)).is(400, key)
	s.call("POST queues/a", "good").is(200)
	equal(t, fmt.Sprint(s.waiting("a")), "[good]")
}

func TestTheSizeLimitIsExactWithAndWithoutALength(t *testing.T) {
	t.Parallel()
	const limit = 100_000
	s := start(t, server.Config{Settings: &destinations.Config{Limits: destinations.Limits{MessageSize: limit}}})
	s.call("POST topics/a", "")
	before := s.Services().Budget.UsedBy(budget.Buffers)
	for size, status := range map[int]int{limit - 1: 200, limit: 200, limit + 1: 413, 20 * limit: 413} {
		body := strings.Repeat("x", size)
		s.call("POST topics/a", body).is(status)
		s.call("POST topics/a", "\xf6"+body[2:], "Content-Type", "text/plain; charset=latin1").is(status)
		s.do(s.request("POST topics/a", io.MultiReader(strings.NewReader(body)))).is(status)
	}
	equal(t, s.Services().Budget.UsedBy(budget.Buffers), before)
}

// begin sends the head of a call and the start of its body, and returns the response.
func (s site) begin(at string, length int) result {
	conn := must(s.dial(s.context(), "tcp", at))
	defer conn.Close()
	must(0, conn.SetDeadline(time.Now().Add(testclient.Timeout)))
	fmt.Fprintf(conn, "POST /api/v1/queues/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\nx", length)
	request := s.request("POST queues/a", nil)
	start := time.Now()
	r := s.read(request, must(http.ReadResponse(bufio.NewReader(conn), request)))
	r.took = time.Since(start)
	return r
}

func TestAnOversizedBodyIsRefusedBeforeItArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startInBubble(t, server.Config{})
		s.begin(s.Addr(server.HTTP).String(), 1<<30).is(413).after(0)
	})
}

func TestABodyThatStopsIsRefusedAlsoInAnEmbeddersServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startInBubble(t, server.Config{})
		for _, at := range []string{s.Addr(server.HTTP).String(), s.serve(s)} {
			s.begin(at, 2).is(408).after(10 * time.Second)
		}
	})
}

// A slowReader gives its bytes at 8 kB/s.
type slowReader struct{ io.Reader }

func (r slowReader) Read(b []byte) (int, error) {
	time.Sleep(125 * time.Millisecond)
	return r.Reader.Read(b[:min(len(b), 1000)])
}

func TestALargeBodyMayTakeAsLongAsItKeepsArriving(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startInBubble(t, server.Config{})
		const size = 400_000
		for sent, status := range map[int]int{size: 200, size / 2: 408} {
			conn := must(s.dial(s.context(), "tcp", s.Addr(server.HTTP).String()))
			defer conn.Close()
			fmt.Fprintf(conn, "POST /api/v1/queues/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n", size)
			must(io.Copy(conn, slowReader{strings.NewReader(strings.Repeat("x", sent))}))
			request := s.request("POST queues/a", nil)
			s.read(request, must(http.ReadResponse(bufio.NewReader(conn), request))).is(status)
		}
	})
}
