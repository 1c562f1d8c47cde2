package endurance_test

import (
	"os"
	"os/exec"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// TestEnduranceJavaScript runs js/endurance.test.mjs, which has long-lived clients in Node.js, in a page and in a
// Durable Object. It needs `make build`, Chromium and the packages of e2e/workerd.
func TestEnduranceJavaScript(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	command := exec.CommandContext(t.Context(), "node", "--test-force-exit", "--test-reporter=spec",
		"js/endurance.test.mjs")
	if tier.IsLong() {
		command.Env = append(os.Environ(), "ENDURANCE_SCALE=4")
	}
	output, err := command.CombinedOutput()
	t.Logf("\n%s", output)
	if err != nil {
		t.Fatal(err)
	}
}
