package main

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestEncryptionFlags(t *testing.T) {
	node, _ := serve(t)
	l := start(t, "listen", "--node", node, "--name", "alice", "--relay-only", "--json", "--encryption", "prefer")
	var listening struct{ Fingerprint string }
	check(t, json.Unmarshal([]byte(l.line(t, "listening")), &listening))
	send := func(flags ...string) (int, string) {
		args := []string{"send", "hyperty://localhost/alice", "hi", "--node", node, "--relay-only"}
		code, _, problems := once("", append(args, flags...)...)
		return code, problems
	}
	for flag, want := range map[string]string{
		"--pin=alice=" + listening.Fingerprint: `"encrypted":true`, "--encryption=off": `"encrypted":false`,
	} {
		if code, problems := send(flag); code != 0 || !strings.Contains(l.line(t, `"message"`), want) {
			t.Errorf("%s: %d %s", flag, code, problems)
		}
	}
	for flag, want := range map[string]string{
		"--pin=alice=" + strings.Repeat("a", 32): "pin-mismatch",
		"--pin=alice=x":                          "fingerprint",
		"--encryption=on":                        "require",
	} {
		if code, problems := send(flag); code == 0 || !strings.Contains(problems, want) {
			t.Errorf("%s: %d %s", flag, code, problems)
		}
	}
}
