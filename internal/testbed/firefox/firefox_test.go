package firefox_test

import (
	"os"
	"os/exec"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/driver/drivertest"
	"github.com/hyroute/hyroute/internal/testbed/firefox"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

func newPage(t *testing.T) *firefox.Page {
	t.Helper()
	path, err := firefox.Find()
	if err != nil {
		tier.Unsupported(t, "%v", err)
	}
	browser, err := firefox.Start(t.Context(), nil, exec.CommandContext(t.Context(), path))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := browser.Close(); err != nil {
			t.Error(err)
		}
	})
	page, err := browser.NewPage(t.Context(), os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	return page
}

func TestPage(t *testing.T) {
	tier.Integration(t)
	drivertest.TestPage(t, newPage(t))
}
