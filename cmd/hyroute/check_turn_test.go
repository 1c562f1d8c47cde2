package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/icecheck"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

func checkTURN(node string, args ...string) (code int, output string) {
	args = append([]string{"check-turn", "--node", node, "--timeout", timeouts.Short.String()}, args...)
	code, out, problems := once("", args...)
	return code, out + problems
}

// checkTURNResults returns the results of --json, and checks that the exit code agrees with them.
func checkTURNResults(t *testing.T, node string) []icecheck.Result {
	t.Helper()
	code, output := checkTURN(node, "--json")
	var report struct {
		OK      bool
		Servers []icecheck.Result
	}
	if err := json.NewDecoder(strings.NewReader(output)).Decode(&report); err != nil || report.OK != (code == 0) {
		t.Fatalf("exit code %d (%v): %s", code, err, output)
	}
	return report.Servers
}

func expectTexts(t *testing.T, got string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing from: %s", want, got)
		}
	}
}

func scrape(t *testing.T, address string) string {
	t.Helper()
	response, err := http.Get("http://" + address + "/metrics")
	check(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	check(t, err)
	return string(body)
}

func TestCheckTURNRelaysWithALoginAndTheMetricsShowIt(t *testing.T) {
	config := tempFile(t, "node.yaml", "auth: {jwt: {secret: a-secret-of-thirty-two-bytes-or-more}}")
	metrics := ports.Reserve(t, 1)[0]
	node, _ := serve(t, "--no-web", "--config", config, "--turn=127.0.0.1:0", "--metrics", metrics)
	code, output := checkTURN(node)
	if code != exitFailed || !strings.Contains(output, "--token") {
		t.Errorf("without a token, exit code %d: %s", code, output)
	}

	_, token, _ := once("", "token", "--config", config, "--user", "ann")
	code, output = checkTURN(node, "--token", token)
	if code != 0 {
		t.Fatalf("exit code %d: %s", code, output)
	}
	expectTexts(t, output, "?transport=udp: works", "between two allocations", "from another network", "TURN works.")
	testbed.Eventually(t, "the allocations are released", func() bool {
		return strings.Contains(scrape(t, metrics), "\nhyroute_turn_allocations 0\n")
	})
	figures := scrape(t, metrics)
	expectTexts(t, figures, "\nhyroute_turn_allocations_created_total 2\n", "\nhyroute_turn_allocations_limit 16384\n",
		"\nhyroute_turn_refusals_total{reason=\"ports\"} 0\n")
	for _, counter := range []string{
		"stun_requests_total", `turn_relayed_bytes_total{direction="to-peer"}`,
		`turn_relayed_bytes_total{direction="from-peer"}`,
	} {
		expectCounted(t, figures, counter)
	}
}

func expectCounted(t *testing.T, figures, counter string) {
	t.Helper()
	_, value, found := strings.Cut(figures, "\nhyroute_"+counter+" ")
	if !found || strings.HasPrefix(value, "0\n") {
		t.Errorf("%s has counted nothing", counter)
	}
}

func TestCheckTURNAndTheNodeReportAFullServer(t *testing.T) {
	taken, err := net.ListenPacket("udp4", "127.0.0.1:0")
	check(t, err)
	defer taken.Close()
	port := taken.LocalAddr().(*net.UDPAddr).Port
	metrics := ports.Reserve(t, 1)[0]
	node := start(t, "serve", "--no-web", "--listen", "127.0.0.1:0", "--metrics", metrics, "--turn=127.0.0.1:0",
		"--turn-ports", fmt.Sprintf("%d-%d", port, port))
	code, output := checkTURN(node.url(t))
	if code != exitFailed {
		t.Errorf("exit code %d", code)
	}
	expectTexts(t, output, "FAILED (full)", "Widen --turn-ports", "1 of 1 STUN and TURN URLs failed")
	expectCounted(t, scrape(t, metrics), `turn_refusals_total{reason="ports"}`)
	testbed.Eventually(t, "the node logs the refusal", func() bool {
		return strings.Contains(node.errors.String(), "no port of --turn-ports is free")
	})
}

func TestCheckTURNFailsWithOnlySTUN(t *testing.T) {
	metrics := ports.Reserve(t, 1)[0]
	node, _ := serve(t, "--no-web", "--stun=127.0.0.1:0", "--metrics", metrics)
	results := checkTURNResults(t, node)
	if len(results) != 1 || !results[0].OK || !strings.HasPrefix(results[0].Mapped, "127.0.0.1:") {
		t.Errorf("got %+v", results)
	}
	expectCounted(t, scrape(t, metrics), "stun_requests_total")
	code, output := checkTURN(node)
	if code != exitFailed || !strings.Contains(output, "names no TURN server") {
		t.Errorf("exit code %d: %s", code, output)
	}
}

func TestICEFlagMistakesAreNamedWithoutTheSecret(t *testing.T) {
	const secret = "shared-with-the-turn-server"
	for flags, want := range map[string]string{
		"--ice turn:127.0.0.1:1":                              "with --ice-secret",
		"--ice turn:127.0.0.1:1,SECRET":                       "turn:host:port,user,password",
		"--ice turn:app:SECRET@127.0.0.1:1":                   "...@127.0.0.1:1",
		"--ice turn:127.0.0.1:1?secret=SECRET":                "with --ice-secret",
		"--ice-secret SECRET":                                 "need --ice turn:host:port",
		"--ice turn:127.0.0.1:1,app,word --ice-secret SECRET": "without a user and a password",
		"--ice turn:127.0.0.1:1 --ice-secret-file SECRET":     "--ice-secret-file: cannot read",
	} {
		args := strings.Fields("serve --no-web --check " + strings.ReplaceAll(flags, "SECRET", secret))
		code, _, problems := once("", args...)
		if code == 0 || !strings.Contains(problems, want) || strings.Contains(problems, secret) {
			t.Errorf("%s: exit code %d: %s", flags, code, problems)
		}
	}
}
