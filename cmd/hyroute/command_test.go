package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

var check = testbed.Check

// TestMain keeps the nodes of tests that name no storage from sharing a folder in the checkout.
func TestMain(m *testing.M) {
	os.Setenv("HYROUTE_MEMORY", "true")
	os.Exit(m.Run())
}

// running is a command that was started.
type running struct {
	lines  chan string // of its standard output
	errors *testbed.Buffer
	stop   context.CancelFunc
	code   chan int
}

// askToPrintStats has this process asked what it counted; nil where that can not be done.
var askToPrintStats func(t *testing.T)

func start(t *testing.T, args ...string) *running {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeouts.Long)
	in, out := io.Pipe()
	r := &running{lines: make(chan string, 10000), errors: &testbed.Buffer{}, stop: cancel, code: make(chan int, 1)}
	go func() {
		defer close(r.lines)
		for s := bufio.NewScanner(in); s.Scan(); {
			r.lines <- s.Text()
		}
	}()
	go func() {
		code := run(ctx, args, strings.NewReader(""), out, r.errors)
		out.Close()
		r.code <- code
		close(r.code)
	}()
	t.Cleanup(func() {
		cancel()
		<-r.code
	})
	return r
}

// line gives the next line that holds what is wanted.
func (r *running) line(t *testing.T, wanted string) string {
	t.Helper()
	for l := range r.lines {
		if strings.Contains(l, wanted) {
			return l
		}
	}
	t.Fatalf("it ended without %q: %s", wanted, r.errors)
	return ""
}

// url waits until a node listens, and returns what follows --node.
func (r *running) url(t *testing.T) string {
	t.Helper()
	line := r.line(t, "Message Node")
	return line[strings.Index(line, "ws://"):]
}

// awaitLog waits for a text on the standard error.
func (r *running) awaitLog(ctx context.Context, t *testing.T, wanted string) {
	t.Helper()
	for !strings.Contains(r.errors.String(), wanted) {
		if sleep.For(ctx, time.Millisecond) != nil {
			t.Fatalf("nobody says %s: %s", wanted, r.errors)
		}
	}
}

// join connects a runtime that uses only the relay, until the test ends.
func join(ctx context.Context, t *testing.T, url string, options host.Options) *host.Runtime {
	t.Helper()
	options.Domain, options.NoDirect = cmp.Or(options.Domain, "localhost"), true
	r, err := host.Connect(ctx, url, options)
	check(t, err)
	t.Cleanup(func() { r.Close() })
	return r
}

// tempFile writes a file into a folder of its own, and returns its path.
func tempFile(t *testing.T, name, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), name)
	check(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

// once runs a command to its end.
func once(in string, args ...string) (code int, out, problems string) {
	ctx, cancel := context.WithTimeout(context.Background(), timeouts.Long)
	defer cancel()
	var o, p testbed.Buffer
	code = run(ctx, args, strings.NewReader(in), &o, &p)
	return code, o.String(), p.String()
}

// serve starts a node, and gives what follows --node.
func serve(t *testing.T, args ...string) (node, address string) {
	t.Helper()
	address = ports.Reserve(t, 1)[0]
	if len(args) == 0 {
		args = []string{"--no-web"}
	}
	r := start(t, append([]string{"serve", "--listen", address}, args...)...)
	r.line(t, "Message Node of localhost")
	return "ws://" + address + "/ws", address
}

func TestListenAndSend(t *testing.T) {
	node, _ := serve(t)
	l := start(t, "listen", "--node", node, "--name", "alice", "--loopback")
	if got := l.line(t, "Listening"); got != "Listening at hyperty://localhost/alice" {
		t.Error(got)
	}
	send := func(in string, args ...string) (int, string, string) {
		command := []string{"send", "hyperty://localhost/alice", "--node", node, "--loopback"}
		return once(in, slices.Concat(command, []string{"--timeout", timeouts.Short.String()}, args)...)
	}
	code, out, problems := send("", "good morning")
	if code != 0 || !strings.HasPrefix(out, "delivered by the relay path in ") {
		t.Errorf("%d %q %q", code, out, problems)
	}
	if got := l.line(t, "good morning"); !strings.Contains(got, "  relay  good morning") {
		t.Error(got)
	}
	if got := l.line(t, " is gone"); !strings.Contains(got, "  runtime://localhost/") {
		t.Error(got)
	}
	code, out, problems = send("from\x1b[31m there\n", "-", "--json", "--from", "bob")
	var o outcome
	if err := json.Unmarshal([]byte(out), &o); code != 0 || err != nil || o.Outcome != "delivered" || o.Path != "relay" || o.Millis <= 0 {
		t.Errorf("%d %q %q %v", code, out, problems, err)
	}
	if got := l.line(t, "there"); !strings.HasSuffix(got, "hyperty://localhost/bob  relay  from\\x1b[31m there") {
		t.Errorf("%q", got)
	}
	if code, _, problems = send(string([]byte{0, 1, 255}), "--bytes", "-"); code != 0 {
		t.Errorf("%d %q", code, problems)
	}
	l.line(t, "(3 bytes)")
	if askToPrintStats != nil {
		askToPrintStats(t)
		if got := l.line(t, "session-stats"); !strings.Contains(got, "  path relay") || !strings.Contains(got, "  peer runtime://localhost/") {
			t.Error(got)
		}
		if got := l.line(t, "dropped"); got != "stats  dropped 0" {
			t.Error(got)
		}
	}
	if code, out, problems = send("", "x", "--request"); code != 0 || out != "taken\n" {
		t.Errorf("%d %q %q", code, out, problems)
	}
	l.stop()
	if code := <-l.code; code != 0 {
		t.Errorf("listen ended with %d: %s", code, l.errors)
	}
	if code, out, problems = send("", "x", "--timeout", "300ms", "--json"); code != exitFailed || !strings.Contains(out, `"outcome":"failed"`) || problems == "" {
		t.Errorf("to nobody: %d %q %q", code, out, problems)
	}
}

func TestStreamAndEcho(t *testing.T) {
	node, _ := serve(t)
	trace := filepath.Join(t.TempDir(), "trace.txt")
	policy := filepath.Join(t.TempDir(), "policy.json") // or a slow set-up could outlast the messages
	rules := `{"path": {"rules": [{"decision": "wait"}]}, "peer": {"rules": [{"decision": true}]}}`
	check(t, os.WriteFile(policy, []byte(rules), 0o600))
	l := start(t, "listen", "--node", node, "--name", "alice", "--loopback", "--json", "--echo", "--count", "1500",
		"--trace", trace, "--policy", policy)
	l.line(t, "listening")
	code, out, problems := once("", "send", "hyperty://localhost/alice", "--node", node, "--loopback",
		"--policy", policy, "--count", "1500", "--rate", "500", "--json")
	var s summary
	if err := json.Unmarshal([]byte(out), &s); code != 0 || err != nil || s.Sent != 1500 || s.Delivered != 1500 || s.Failed != 0 || s.Paths["direct"]+s.Paths["relay"] != 1500 {
		t.Errorf("%d %q %q %v", code, out, problems, err)
	}
	t.Logf("%+v", s)
	if s.Paths["direct"] == 0 {
		t.Errorf("nothing went by the direct path: %v", s.Paths)
	}
	next := 1
	for text := range l.lines {
		var line struct {
			Event string
			Value struct{ N int }
			Path  string
			Ms    *float64
		}
		check(t, json.Unmarshal([]byte(text), &line))
		if line.Event != "message" {
			continue
		}
		if line.Value.N != next {
			t.Fatalf("number %d instead of %d", line.Value.N, next)
		}
		next++
	}
	if next != 1501 {
		t.Errorf("it ended before number %d", next)
	}
	if code := <-l.code; code != 0 {
		t.Errorf("%d: %s", code, l.errors)
	}
	if text, err := os.ReadFile(trace); err != nil || !bytes.HasPrefix(text, []byte("# ")) || bytes.Count(text, []byte("\nat now=")) < 10 {
		t.Errorf("trace of %d bytes, %v", len(text), err)
	}
}

func TestKeyKeepsTheAddress(t *testing.T) {
	node, _ := serve(t)
	key := filepath.Join(t.TempDir(), "key.pem")
	var addresses []string
	for range 2 {
		l := start(t, "listen", "--node", node, "--key", key)
		addresses = append(addresses, l.line(t, "Listening"))
		l.stop()
		<-l.code
	}
	if addresses[0] != addresses[1] {
		t.Errorf("%q", addresses)
	}
	if stat, err := os.Stat(key); err != nil || stat.Mode().Perm() != 0o600 {
		t.Errorf("%v %v", stat, err)
	}
}

func TestServesThePage(t *testing.T) {
	folder := t.TempDir()
	check(t, os.WriteFile(folder+"/index.html", []byte("<p>the page"), 0o600))
	_, address := serve(t, "--web", folder, "--ice", "stun:stun.example:3478", "--ice", "turn:turn.example,u,s")
	get := func(path string) string {
		response, err := http.Get("http://" + address + path)
		check(t, err)
		defer response.Body.Close()
		b, err := io.ReadAll(response.Body)
		check(t, err)
		return string(b)
	}
	if got := get("/"); got != "<p>the page" {
		t.Errorf("%q", got)
	}
	if got := get("/.well-known/protocolstub/default.json"); !strings.Contains(got, "stun:stun.example:3478") || !strings.Contains(got, `"credential":"s"`) {
		t.Errorf("%q", got)
	}
}

func TestServeBehindAProxyWithTURN(t *testing.T) {
	_, address := serve(t, "--no-web", "--anonymous", "--public-url", "wss://chat.example/ws",
		"--origins", "chat.example", "--turn=127.0.0.1:0")
	response, err := http.Get("http://" + address + "/.well-known/protocolstub/default.json")
	check(t, err)
	defer response.Body.Close()
	var d struct {
		Configuration struct {
			URL        string
			ICEExpires int
			ICEServers []struct {
				URLs                 []string
				Username, Credential string
			}
		}
	}
	check(t, json.NewDecoder(response.Body).Decode(&d))
	c := d.Configuration
	if c.URL != "wss://chat.example/ws" || c.ICEExpires != 86400 || len(c.ICEServers) != 1 {
		t.Fatalf("the catalogue has %+v", c)
	}
	if s := c.ICEServers[0]; !strings.HasPrefix(s.URLs[0], "turn:127.0.0.1:") || !strings.HasSuffix(s.Username, ":catalogue") || s.Credential == "" {
		t.Errorf("the ICE server is %+v", s)
	}
	for origin, want := range map[string]int{"https://chat.example": http.StatusSwitchingProtocols, "https://other.example": http.StatusForbidden} {
		request, err := http.NewRequest(http.MethodGet, "http://"+address+"/ws", nil)
		check(t, err)
		for name, value := range map[string]string{
			"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "AAAAAAAAAAAAAAAAAAAAAA==", "Origin": origin,
		} {
			request.Header.Set(name, value)
		}
		upgrade, err := http.DefaultTransport.RoundTrip(request)
		check(t, err)
		upgrade.Body.Close()
		if upgrade.StatusCode != want {
			t.Errorf("a page of %s gets %d", origin, upgrade.StatusCode)
		}
	}
}

func TestMistakes(t *testing.T) {
	node, address := serve(t)
	takenUDP, err := net.ListenPacket("udp4", "127.0.0.1:0")
	check(t, err)
	defer takenUDP.Close()
	taken := start(t, "listen", "--node", node, "--name", "alice")
	taken.line(t, "Listening")
	empty := t.TempDir()
	closed := "ws://" + ports.Reserve(t, 1)[0]
	for _, test := range []struct {
		args []string
		code int
		says string
	}{
		{[]string{"sing"}, exitUsage, `there is no command "sing"`},
		{[]string{"sen"}, exitUsage, `did you mean "send"?`},
		{[]string{"lissten"}, exitUsage, `did you mean "listen"?`},
		{[]string{"send"}, exitUsage, "takes an address and a text"},
		{[]string{"send", "hyperty://localhost/alice"}, exitUsage, "exactly one of"},
		{[]string{"send", "hyperty://localhost/alice", "x", "--count", "3"}, exitUsage, "exactly one of"},
		{[]string{"send", "hyperty://localhost/alice", "x", "--nonsense"}, exitUsage, "unknown flag: --nonsense"},
		{[]string{"send", "hyperty://localhost/alice", "x", "--timeout", "0s"}, exitUsage, "greater than 0"},
		{[]string{"send", "a b", "x", "--node", node}, exitFailed, "An address looks like"},
		{[]string{"send", "hyperty://localhost/bob", "x", "--node", node, "--timeout", "200ms"}, exitFailed, "the address is not registered"},
		{[]string{"send", "hyperty://localhost/bob", "x", "--node", node, "--timeout", "2s"}, exitFailed, "hyperty://localhost/bob is not registered yet"},
		{[]string{"explain", "hyperty://localhost/bob", "--node", closed, "--domain", "localhost", "--timeout", "200ms"}, exitFailed, "Start a node"},
		{[]string{"send", "hyperty://localhost/me", "x", "--from", "me", "--node", closed, "--domain", "localhost"}, exitFailed, "own address"},
		{[]string{"send", "queue:///jobs", "x", "--node", closed}, exitFailed, "queue or topic"},
		{[]string{"send", "hyperty://localhost/bob", "x", "--node", closed, "--timeout", "200ms", "--domain", "localhost"}, exitFailed, "Start a node"},
		{[]string{"send", "hyperty://localhost/bob", "x", "--node", closed, "--timeout", "200ms"}, exitFailed, "is unavailable"},
		{[]string{"send", "hyperty://localhost/bob", "--bytes", empty + "/none", "--node", node}, exitFailed, "no such file"},
		{[]string{"send", "hyperty://localhost/bob", "x", "--key", empty, "--node", node}, exitFailed, "key"},
		{[]string{"send", "hyperty://localhost/bob", "x", "--node", "ftp://x"}, exitFailed, "the scheme must be ws"},
		{[]string{"send", "hyperty://localhost/bob", "x", "--node", node, "--domain", "other"}, exitFailed, `serves domain "localhost", not "other"`},
		{[]string{"send", "hyperty://localhost/bob", "x", "--node", node, "--module", empty + "/none"}, exitFailed, "--module"},
		{[]string{"listen", "--node", node, "--policy", os.DevNull}, exitFailed, "is empty"},
		{[]string{"listen", "--node", node, "--name", "alice"}, exitFailed, "Choose another name"},
		{[]string{"listen", "x"}, exitUsage, "takes no arguments"},
		{[]string{"serve", "--listen", address, "--no-web"}, exitFailed, "is in use"},
		{[]string{"serve", "--web", empty}, exitFailed, "make build"},
		{[]string{"serve", "--no-web", "--ice", "x"}, exitUsage, "stun:host:port"},
		{[]string{"serve", "--no-web", "--turn=" + takenUDP.LocalAddr().String()}, exitFailed, "is in use"},
		{[]string{"serve", "--no-web", "--turn", "--turn-ip", "here"}, exitUsage, "203.0.113.7"},
		{[]string{"serve", "--no-web", "--turn", "--turn-ports", "9-1"}, exitUsage, "49152-65535"},
		{[]string{"serve", "--no-web", "--turn-private"}, exitUsage, "require --turn"},
		{[]string{"serve", "--no-web", "--public-url", "https://chat.example"}, exitUsage, "wss://host/ws"},
		{[]string{"serve", "--no-web", "--origins", "[a"}, exitFailed, "invalid origin pattern"},
		{[]string{"serve", "--no-web", "--domain", "a b"}, exitFailed, "domain"},
		{[]string{"serve", "--no-web", "--listen", "nonsense"}, exitFailed, "nonsense"},
	} {
		code, out, problems := once("", test.args...)
		if i := slices.Index(test.args, "--timeout"); i >= 0 && !strings.Contains(problems, test.says) {
			test.args[i+1] = timeouts.Short.String() // on a slow machine the time was up before the cause was known
			code, out, problems = once("", test.args...)
		}
		if code != test.code || !strings.Contains(problems, test.says) {
			t.Errorf("%v: %d, wanted %d and %q: %s%s", test.args, code, test.code, test.says, out, problems)
		}
	}
	for _, way := range []string{"version", "--version"} {
		if code, out, _ := once("", way); code != 0 || !strings.HasPrefix(out, "hyroute "+version) {
			t.Errorf("%s: %d %q", way, code, out)
		}
	}
	if code, out, _ := once(""); code != 0 || !strings.Contains(out, "listen") {
		t.Errorf("%d %q", code, out)
	}
}
