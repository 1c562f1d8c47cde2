package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/node/auth"
)

func TestServeInAnEmptyFolder(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HYROUTE_LOG_FORMAT", "json")
	t.Setenv("HYROUTE_DOMAIN", "from.environment")
	t.Setenv("HYROUTE_STUN", "no")
	t.Setenv("HYROUTE_LISTEN", "overridden")
	node := start(t, "serve", "--listen", "127.0.0.1:0")
	node.line(t, "Message Node of from.environment")
	log := node.errors.String()
	if !strings.Contains(log, "page is not built in") || !strings.Contains(log, "no STUN server") {
		t.Errorf("warnings are missing from %q", log)
	}
	for line := range strings.Lines(log) {
		if !json.Valid([]byte(line)) {
			t.Errorf("not JSON: %s", line)
		}
	}
}

func TestServeNamesAFaultyVariable(t *testing.T) {
	t.Setenv("HYROUTE_OFFLINE_AFTER", "soon")
	code, _, log := once("", "serve", "--check")
	if code != exitUsage || !strings.Contains(log, "HYROUTE_OFFLINE_AFTER") {
		t.Errorf("%d %q", code, log)
	}
}

func TestTokenLogsInUnderTheShippedConfiguration(t *testing.T) {
	const file = "../../deploy/node.yaml"
	t.Setenv("JWT_SECRET", "")
	code, _, log := once("", "serve", "--check", "--config", file)
	if code != exitFailed || !strings.Contains(log, "JWT_SECRET") {
		t.Errorf("without a secret: %d %q", code, log)
	}
	t.Setenv("JWT_SECRET", strings.Repeat("s", 32))
	if code, out, log := once("", "serve", "--check", "--config", file); code != 0 || !strings.Contains(out, "is valid") {
		t.Errorf("%d %q %q", code, out, log)
	}
	config, err := readDestinations(file)
	check(t, err)
	rules, err := auth.NewRules("localhost", config)
	check(t, err)
	_, token, log := once("", "token", "--config", file, "--user", "alice", "--name", "room-*", "--send", "jobs.#")
	login, err := auth.New(rules, auth.Options{}).Login(auth.Credentials{Password: token})
	if err != nil {
		t.Fatal(err, log)
	}
	defer login.Close()
	u := login.User()
	if u.Name != "alice" || login.MayRegister("room-1") != nil ||
		len(u.Rights) != 1 || !u.Rights[0].Send || u.Rights[0].Consume {
		t.Errorf("%+v", u)
	}
	code, _, log = once("", "token", "--config", file, "--user", "alice", "--room", "a/b")
	if code != exitUsage || !strings.Contains(log, `write a\/b`) {
		t.Errorf("--room a/b: %d %q", code, log)
	}
}

func TestServeRefusesShellMistakesInTheDataFlag(t *testing.T) {
	for value, want := range map[string]string{"": "empty", "--verbose": "needs a value", "~/data": "not expanded"} {
		code, _, log := once("", "serve", "--check", "--data", value)
		if code != exitUsage || !strings.Contains(log, want) {
			t.Errorf("--data %q: %d %q", value, code, log)
		}
	}
}
