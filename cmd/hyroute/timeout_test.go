package main

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
)

// attemptTime is how long a runtime without a limit waits for a silent node.
const attemptTime = 15 * time.Second

func TestTimeoutCoversASilentNode(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts connections, and nothing answers
	testbed.Check(t, err)
	t.Cleanup(func() { silent.Close() })
	const alice = "hyperty://localhost/alice"
	for name, c := range map[string]struct {
		args []string
		out  string
	}{
		"send":    {[]string{"send", alice, "hello", "--json"}, `"outcome":"failed"`},
		"request": {[]string{"send", alice, "hello", "--request", "--json"}, `"outcome":"failed"`},
		"count":   {[]string{"send", alice, "--count", "2", "--json"}, `"failed":2`},
		"file":    {[]string{"send", alice, "--file", "-", "--json"}, `"outcome":"failed"`},
		"explain": {[]string{"explain", alice}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			start := time.Now()
			args := append(c.args, "--node", "ws://"+silent.Addr().String()+"/ws", "--timeout", "200ms")
			code, out, problems := once("content", args...)
			if took := time.Since(start); code != 1 || took >= attemptTime || !strings.Contains(out, c.out) {
				t.Errorf("exit code %d after %v: %s%s", code, took, out, problems)
			}
		})
	}
}
