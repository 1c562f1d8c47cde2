package compat

import (
	"bufio"
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
)

// TestFileWithARelease checks that a file which could be resumed goes whole to and from a release.
func TestFileWithARelease(t *testing.T) {
	release, current := startWithRelease(t)
	node, file := current.StartNode(t).URL(), filepath.Join(t.TempDir(), "a.bin")
	content := make([]byte, 1<<20)
	rand.NewChaCha8([32]byte{}).Read(content)
	check(t, os.WriteFile(file, content, 0o600))
	for name, ends := range map[string][2]testbed.Build{"old": {current, release}, "new": {release, current}} {
		dir := t.TempDir()
		listen := ends[1].Hyroute("listen", "--node", node, "--name", name, "--save", dir, "--count", "1")
		listen.Stdout = nil
		pipe, err := listen.StdoutPipe()
		check(t, err)
		check(t, listen.Start())
		defer listen.Process.Kill()
		_, err = bufio.NewReader(pipe).ReadString('\n')
		check(t, err)
		to := "hyperty://localhost/" + name
		printed := run(t, dir, ends[0].Path("bin/hyroute"), "send", to, "--node", node, "--file", file, "--json")
		check(t, listen.Wait())
		got, _ := os.ReadFile(filepath.Join(dir, "a.bin"))
		if entries, _ := os.ReadDir(dir); !bytes.Equal(got, content) || len(entries) != 1 {
			t.Errorf("the %s receiver has %v after %s", name, entries, printed)
		}
	}
}
