package main

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/host"
)

func TestExplain(t *testing.T) {
	node, _ := serve(t)
	key := filepath.Join(t.TempDir(), "alice.key")
	start(t, "listen", "--node", node, "--name", "alice", "--key", key, "--relay-only").line(t, "Listening")
	start(t, "listen", "--node", node, "--name", "bob", "--relay-only").line(t, "Listening")
	if code, _, problems := once("", "send", "hyperty://localhost/alice", "hello", "--node", node); code != 0 { // then it is there
		t.Fatal(problems)
	}
	code, out, problems := once("", "explain", "hyperty://localhost/alice", "--node", node)
	if code != 0 || !strings.Contains(out, "\n  now: in a session with runtime://localhost/") || !strings.Contains(out, "\n    9-14   look up the address") || !strings.Contains(out, "warning: no STUN server is set") {
		t.Errorf("%d %s%s", code, out, problems)
	}
	code, out, problems = once("", "explain", "hyperty://localhost/nobody", "--node", node)
	if code != 0 || !strings.Contains(out, "receiver unknown (not-found)") {
		t.Errorf("%d %s%s", code, out, problems)
	}
	for to, want := range map[string]string{
		"hyperty://elsewhere.example/x": `no route (refused): the address is in another domain, "elsewhere.example"`,
		"comm://localhost/bob/changes":  "multicast: use the Message Node",
	} {
		if code, out, problems = once("", "explain", to, "--node", node); code != 0 || !strings.Contains(out, want) {
			t.Errorf("%s: %d %s%s", to, code, out, problems)
		}
	}
	if code, _, problems = once("", "listen", "--name", "hyperty://elsewhere.example/x", "--node", node); code != exitFailed || !strings.Contains(problems, `another domain, "elsewhere.example"`) {
		t.Errorf("to listen where nobody comes: %d %s", code, problems)
	}
	if code, _, problems = once("", "send", "domain://registry.localhost", "x", "--request", "--node", node); code != exitFailed || !strings.Contains(problems, ": refused: the reply has code 400: type: ") {
		t.Errorf("what a node says of a request: %d %s", code, problems)
	}
	code, out, problems = once("", "explain", "hyperty://localhost/bob", "--node", node, "--key", key, "--json")
	var x host.Explanation
	if err := json.Unmarshal([]byte(out), &x); code != 0 || err != nil || x.By != "session" || x.Reason != "not-possible" || len(x.Steps) == 0 {
		t.Errorf("of a program that makes no peer connections: %d %s%s %v", code, out, problems, err)
	}
	if code, _, problems = once("", "explain", "x", "--node", node, "--key", key+"s"); code != exitFailed || !strings.Contains(problems, "no such file") {
		t.Errorf("without that key: %d %s", code, problems)
	}
}

func TestExplainTriesADirectConnection(t *testing.T) {
	node, _ := serve(t)
	start(t, "listen", "--node", node, "--name", "bob", "--relay-only").line(t, "Listening")
	code, out, problems := once("", "explain", "hyperty://localhost/bob", "--connect", "--node", node)
	if code != 0 || !strings.Contains(out, "the direct connection failed (refused)") || !strings.Contains(out, "--turn") {
		t.Errorf("%d %s%s", code, out, problems)
	}
	if code, _, problems = once("", "explain", "x", "--connect", "--key", "k"); code != exitUsage {
		t.Errorf("with --key: %d %s", code, problems)
	}
}
