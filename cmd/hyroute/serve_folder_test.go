package main

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/ports"
)

func inEmptyFolderWithDefaults(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HYROUTE_MEMORY", "")
}

func TestServeStoresByDefault(t *testing.T) {
	inEmptyFolderWithDefaults(t)
	address := ports.Reserve(t, 1)[0]
	_, port, _ := net.SplitHostPort(address)
	first := start(t, "serve", "--no-web", "--listen", address)
	url := first.url(t)
	first.line(t, "stored in "+filepath.Join(dataRoot, "localhost-"+port))
	if code, _, log := once("", "publish", "--node", url, "queue:///jobs", "kept"); code != 0 {
		t.Fatal(log)
	}
	if code, _, log := once("", "serve", "--listen", address); code != exitFailed || !strings.Contains(log, "--listen") {
		t.Errorf("a second node on the port: %d %q", code, log)
	}
	first.stop()
	<-first.code

	start(t, "serve", "--no-web", "--listen", address).url(t)
	if _, out, log := once("", "dead-letters", "peek", "--node", url, "jobs"); !strings.Contains(out, "kept") {
		t.Errorf("after the restart: %q %q", out, log)
	}
	if text, err := os.ReadFile(filepath.Join(dataRoot, ".gitignore")); string(text) != "*\n" {
		t.Errorf(".gitignore: %q, %v", text, err)
	}
}

func TestNodesOnFreePortsHaveTheirOwnFolders(t *testing.T) {
	inEmptyFolderWithDefaults(t)
	for _, folder := range []string{"localhost-0", "localhost-0.2"} {
		line := start(t, "serve", "--no-web", "--listen", "127.0.0.1:0").line(t, "The data")
		if !strings.HasSuffix(line, folder) {
			t.Errorf("got %q, want %s", line, folder)
		}
	}
}

func TestChoiceOfStorage(t *testing.T) {
	for _, c := range []struct{ memory, data, flag, want string }{
		{flag: "--memory", want: "in memory"},
		{memory: "true", flag: "--no-web", want: "in memory"},
		{memory: "true", flag: "--data=named", want: "stored in named"},
		{memory: "true", data: "named", flag: "--no-web", want: "stored in named"},
		{data: "named", flag: "--memory", want: "in memory"},
	} {
		t.Run("", func(t *testing.T) {
			t.Chdir(t.TempDir())
			t.Setenv("HYROUTE_MEMORY", c.memory)
			t.Setenv("HYROUTE_DATA", c.data)
			line := start(t, "serve", "--listen", "127.0.0.1:0", c.flag).line(t, "The data")
			if _, err := os.Stat(dataRoot); err == nil || !strings.Contains(line, c.want) {
				t.Errorf("%+v: %q; %s: %v", c, line, dataRoot, err)
			}
		})
	}
	if code, _, log := once("", "serve", "--check", "--memory", "--data=d"); !strings.Contains(log, "be combined") {
		t.Errorf("both flags: %d %q", code, log)
	}
}

func TestCheckCreatesNoFolder(t *testing.T) {
	inEmptyFolderWithDefaults(t)
	code, _, log := once("", "serve", "--check")
	if _, err := os.Stat(dataRoot); code != 0 || err == nil {
		t.Errorf("%d %q; %s: %v", code, log, dataRoot, err)
	}
}

func TestServeNamesTheRemedyIfItCannotStore(t *testing.T) {
	inEmptyFolderWithDefaults(t)
	check(t, os.WriteFile(dataRoot, nil, 0o600)) // root could write to a read-only folder
	if code, _, log := once("", "serve", "--listen", "127.0.0.1:0"); !strings.Contains(log, "--memory") {
		t.Errorf("%d %q", code, log)
	}
}
