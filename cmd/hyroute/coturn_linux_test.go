package main

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/icecheck"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/process"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/internal/turnrest"
)

// startCoturn runs coturn with a shared secret, and returns its URL.
func startCoturn(t *testing.T, secret string) string {
	const ip = "127.0.0.2" // the reservation holds the UDP port at 127.0.0.1
	_, port, err := net.SplitHostPort(ports.Reserve(t, 1)[0])
	check(t, err)
	address := net.JoinHostPort(ip, port)
	coturn := &process.Process{
		Args: []string{
			"turnserver", "-n", "--use-auth-secret", "--static-auth-secret", secret, "--realm", "a.example",
			"--listening-ip", ip, "--listening-port", port, "--relay-ip", ip, "--allow-loopback-peers",
			"--no-cli", "--no-tls", "--no-dtls", "--log-file", "stdout", "--pidfile", "pid", "--db", "db",
		},
		Ports: []string{address},
	}
	t.Cleanup(coturn.Close)
	if err := coturn.Start(); err != nil {
		t.Fatalf("coturn, which `make needs-turn` installs: %v", err)
	}
	return "turn:" + address
}

func TestCoturnWithASharedSecret(t *testing.T) {
	tier.Integration(t)
	const secret = "shared-with-the-turn-server"
	url := startCoturn(t, secret)

	t.Run("data passes over UDP and TCP", func(t *testing.T) {
		t.Setenv("HYROUTE_ICE_SECRET", secret)
		node, _ := serve(t, "--no-web", "--ice", url, "--ice", url+"?transport=tcp")
		results := checkTURNResults(t, node)
		if len(results) != 2 || results[0].Path != icecheck.ThroughPort ||
			results[1].Path != icecheck.BetweenAllocations {
			t.Errorf("got %+v", results)
		}
	})

	t.Run("two runtimes connect through it", func(t *testing.T) {
		node, _ := serve(t, "--no-web", "--ice", url, "--ice-secret-file", tempFile(t, "secret", secret+"\n"))
		ctx, cancel := context.WithTimeout(t.Context(), timeouts.Long)
		defer cancel()
		var runtimes []*host.Runtime
		for range 2 {
			r, err := host.Connect(ctx, node, host.Options{Domain: "localhost", TURNOnly: true})
			check(t, err)
			defer r.Close()
			check(t, r.Ready(ctx))
			runtimes = append(runtimes, r)
		}
		peer := runtimes[1].URL()
		runtimes[1].Listen(func(*host.Message) {})
		runtimes[0].Post(host.Draft{To: runtimes[1].Address(), Value: ""})
		testbed.Eventually(t, "the path leads through TURN", func() bool {
			explanation, err := runtimes[0].Explain(ctx, peer)
			return err == nil && explanation.Path == host.Direct && explanation.TURN
		})
	})

	t.Run("another secret is refused", func(t *testing.T) {
		node, _ := serve(t, "--no-web", "--ice", url, "--ice-secret", "not-"+secret)
		code, output := checkTURN(node)
		if code != exitFailed || strings.Contains(output, secret) {
			t.Errorf("exit code %d: %s", code, output)
		}
		expectTexts(t, output, "FAILED (credentials)", "the same secret")
	})

	t.Run("expired credentials are refused", func(t *testing.T) {
		for lifetime, works := range map[time.Duration]bool{time.Hour: true, -time.Minute: false} {
			name, password := turnrest.Issue([]byte(secret), "ann", lifetime)
			issued := icecheck.Server{URLs: []string{url}, Username: name, Credential: password}
			result := icecheck.Check(t.Context(), []icecheck.Server{issued}, timeouts.Short)[0][0]
			const refusal = "refused the credentials, which expired"
			if result.OK != works || !works && !strings.Contains(result.Failure.Text, refusal) {
				t.Errorf("with a lifetime of %v: %+v, %+v", lifetime, result, result.Failure)
			}
		}
	})
}
