package main

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// expectExit runs a command, and checks its exit code and that it prints a text on either output.
func expectExit(t *testing.T, wantCode int, want, in string, args ...string) (out string) {
	t.Helper()
	code, out, problems := once(in, args...)
	if code != wantCode || !strings.Contains(out+problems, want) {
		t.Fatalf("%q: got %d %q %q, want %d and %q", args, code, out, problems, wantCode, want)
	}
	return out
}

func startTail(t *testing.T, args ...string) *running {
	t.Helper()
	tail := start(t, append([]string{"tail", "--json"}, args...)...)
	tail.line(t, `"following"`)
	return tail
}

func TestTailPrintsWhatIsPublished(t *testing.T) {
	node, _ := serve(t)
	secret := "--secret-file=" + tempFile(t, "secret", "more than sixteen bytes\n")
	for _, target := range [][]string{{"news"}, {"--room=a"}, {"--log=b"}, {"--room=c", secret}, {"--log=d", secret}} {
		flags := append(target, "--node", node, "--relay-only")
		tail := startTail(t, append(flags, "--count=6")...)
		publish := slices.Concat([]string{"publish"}, flags)
		expectExit(t, 0, "Published 4 messages", "\uFEFFone\r\n\n\xff\n\x1b\u009b", publish...)
		expectExit(t, exitFailed, `"outcome":"failed","confirmed":2`, "12345678901234567891\n\nnull\n{\n1\n",
			append(publish, "--parse-json", "--json")...)
		var got []string
		for text := range tail.lines {
			var line struct{ Value, Bytes json.RawMessage }
			check(t, json.Unmarshal([]byte(text), &line))
			if value := string(line.Value) + string(line.Bytes); value != "" {
				got = append(got, value)
			}
		}
		want := []string{`"one"`, `""`, `"/w=="`, `"\u001b\u009b"`, "12345678901234567891", "null"}
		if code := <-tail.code; code != 0 || !slices.Equal(got, want) {
			t.Errorf("%v: %d %v %s", target, code, got, tail.errors)
		}
	}
	expectExit(t, 0, `  \x1b\u009b`+"\n", "", "tail", "--log=b", "--last=3", "--count=1", "--node", node)
	tail := startTail(t, "--log=b", "--last=0", "--node", node)
	expectExit(t, 0, "", "", "publish", "--log=b", "new", "--node", node)
	if got := tail.line(t, "entry"); !strings.Contains(got, `"new"`) {
		t.Error("--last=0 printed", got)
	}
	for _, queue := range []string{"--queue=jobs", "queue:///jobs", "/queue/jobs"} {
		expectExit(t, 0, "", "", "publish", queue, "job", "--node", node)
	}
	expectExit(t, exitUsage, "hyroute send", "", "publish", "hyperty://localhost/a", "x", "--node", node)
	expectExit(t, 0, "3 of 3", "", "peek", "jobs", "--node", node)
}

func TestTailOfAnEmptyRoomKeepsNobodyOut(t *testing.T) {
	node, _ := serve(t)
	tail := startTail(t, "--room=a", "--node", node, "--relay-only")
	secret := "--secret-file=" + tempFile(t, "secret", "more than sixteen bytes\n")
	expectExit(t, 0, "Published 1 message", "", "publish", "--room=a", secret, "hello", "--node", node)
	ctx, cancel := context.WithTimeout(t.Context(), timeouts.Long)
	defer cancel()
	tail.awaitLog(ctx, t, "--secret-file")
}

func TestTailCreatesNoTopic(t *testing.T) {
	node, _ := serve(t)
	startTail(t, "jobs", "--node", node, "--relay-only")
	if out := expectExit(t, 0, "", "", "queues", "--json", "--node", node); strings.Contains(out, "topic:///jobs") {
		t.Error(out)
	}
}

func TestTailWithBlockedOutputCanBeInterrupted(t *testing.T) {
	node, _ := serve(t)
	ctx, interrupt := context.WithCancel(t.Context())
	pager, out := io.Pipe()
	defer pager.Close()
	code := make(chan int)
	args := []string{"tail", "--json", "--room=a", "--node", node}
	go func() { code <- run(ctx, args, strings.NewReader(""), out, io.Discard) }()
	_, err := pager.Read(make([]byte, 1)) // and nothing more
	check(t, err)
	interrupt()
	if got := <-code; got != 0 {
		t.Error(got)
	}
}

func TestStalledTailHoldsUpNoPublisherAndReportsItsLoss(t *testing.T) {
	settings := "limits: {memory: 16MiB}\naddressSettings: [{match: '#', whenFull: refuse}]\n"
	node, _ := serve(t, "--no-web", "--config", tempFile(t, "node.yaml", settings))
	ctx, interrupt := context.WithTimeout(t.Context(), timeouts.Long)
	defer interrupt()
	pager, out := io.Pipe()
	go func() {
		run(ctx, []string{"tail", "--json", "news", "--node", node}, strings.NewReader(""), out, io.Discard)
		out.Close()
	}()
	lines := bufio.NewReader(pager)
	_, err := lines.ReadString('\n') // "following"
	check(t, err)

	messages := strings.Repeat(strings.Repeat("x", 100_000)+"\n", 250)
	expectExit(t, 0, "Published 250 messages", messages, "publish", "news", "--node", node)
	for line := ""; !strings.Contains(line, `"missed"`); {
		line, err = lines.ReadString('\n')
		check(t, err)
	}
	interrupt()
	_, err = io.Copy(io.Discard, lines)
	check(t, err)
}

func TestTailTakesNothingFromQueues(t *testing.T) {
	node, _ := serve(t)
	for _, name := range []string{
		"--queue=a", "queue:///a", "/queue/a", "a::b", "topic:///a::b", "$share/g/a", "subscription:///abc",
	} {
		expectExit(t, exitUsage, "hyroute peek", "", "tail", name, "--node", node)
	}
}

func TestTailSurvivesARestart(t *testing.T) {
	t.Parallel()
	serveArgs := []string{"serve", "--no-web", "--listen", ports.Reserve(t, 1)[0]}
	server := start(t, serveArgs...)
	node := "--node=" + server.url(t)
	tails := map[string]*running{}
	for _, target := range []string{"news", "--log=a"} {
		tails[target] = startTail(t, target, node, "--relay-only")
		expectExit(t, 0, "", "before", "publish", target, node)
		tails[target].line(t, "before")
	}
	server.stop()
	<-server.code
	start(t, serveArgs...).url(t)
	for target, tail := range tails {
		tail.line(t, `"missed"`)
		expectExit(t, 0, "", "after", "publish", target, node)
		tail.line(t, "after")
		tail.stop()
		if code := <-tail.code; code != 0 {
			t.Error(code, tail.errors)
		}
	}
}

func TestCommandsLeaveTheHostToTheApplication(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), timeouts.Long)
	defer cancel()
	node, _ := serve(t)
	tail := startTail(t, "--room=game", "--node", node, "--relay-only")
	in, keyboard := io.Pipe()
	var out testbed.Buffer
	code := make(chan int, 1)
	go func() { code <- run(ctx, []string{"publish", "--room=game", "--node", node}, in, &out, &out) }()
	io.WriteString(keyboard, "first\n")
	tail.line(t, "first")

	room, err := join(ctx, t, node, host.Options{}).Join(ctx, "game", host.JoinOptions{HostEvents: true})
	check(t, err)
	for range room.Events(ctx) {
		if room.Host().ID == room.Self().ID {
			break
		}
	}
	check(t, ctx.Err())
	io.WriteString(keyboard, "second\n")
	tail.line(t, "second")
	if room.Host().ID != room.Self().ID || !room.Members()[0].ReadOnly {
		t.Error(room.Host(), room.Members())
	}
	keyboard.Close()
	if code := <-code; code != 0 || !strings.Contains(out.String(), "Published 2 messages") {
		t.Error(code, out.String())
	}
}

func TestTailOfALogPrintsDates(t *testing.T) {
	node, _ := serve(t)
	expectExit(t, 0, "", "", "publish", "--log=a", "hello", "--node", node)
	out := expectExit(t, 0, "hello", "", "tail", "--log=a", "--count=1", "--node", node)
	if !regexp.MustCompile(`^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d  entry`).MatchString(out) {
		t.Error(out)
	}
}
