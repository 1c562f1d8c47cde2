package main

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/node/server"
)

func TestExportAndImportCommands(t *testing.T) {
	t.Chdir(t.TempDir())
	peerID := func(dir string) string {
		s, err := server.Start(server.Config{DataDir: dir})
		check(t, err)
		defer s.Close()
		return s.PeerID()
	}
	expect := func(in, command string, wantCode int, want string) (out string) {
		t.Helper()
		code, out, problems := once(in, strings.Fields(command)...)
		if code != wantCode || !strings.Contains(problems, want) {
			t.Errorf("%s: exit %d with %q, want %d with %q", command, code, problems, wantCode, want)
		}
		return out
	}
	id := peerID("source")
	expect("", "export a", 2, "--data or --nats")
	expect("", "export --data source", 2, "one FILE")
	expect("", "export --data source --assist", 1, "--cluster")
	expect("", "export --data typo a", 1, "no node has stored")
	expect("", "export --data source --domain example.org a", 1, "the domain localhost")
	expect("", "export --data source a", 0, id)
	expect("", "export --data source a", 1, "overwrites nothing")
	if info, err := os.Stat("a"); err != nil || info.Mode().Perm() != 0o600 && runtime.GOOS != "windows" {
		t.Errorf("the archive is %v: %v", info, err)
	}
	expect("", "import --check a", 0, "intact")
	expect("", "import --data copy a", 0, id)

	piped := expect("", "export --data copy -", 0, id)
	check(t, os.WriteFile("short", []byte(piped[:len(piped)-1]), 0o600))
	expect("", "import --check --data untouched short", 1, "cut short")
	causes := map[string]string{"short": "cut short", "missing": "open missing", "-": "archive", ".": "read ."}
	for file, cause := range causes {
		target := t.TempDir()
		expect("", "import --data "+target+" "+file, 1, cause)
		if s, err := server.Start(server.Config{DataDir: target}); err == nil {
			s.Close()
			t.Errorf("a node started after the import of %s had failed", file)
		}
		expect("", "import --data "+target+" a", 0, id)
	}
	t.Setenv("HYROUTE_DATA", "piped")
	expect(piped[:len(piped)-1], "import -", 1, "no node will start")
	expect(piped, "import -", 0, id)
	if got := peerID("piped"); got != id {
		t.Errorf("the key is %s, want %s", got, id)
	}
	if left, _ := filepath.Glob("*"); strings.Join(left, " ") != "a copy piped short source" {
		t.Errorf("the commands left %q", left)
	}
}
