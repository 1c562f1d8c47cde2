package strip_test

import (
	"strings"
	"testing"

	"github.com/hyroute/hyroute/wasm/internal/format"
	"github.com/hyroute/hyroute/wasm/internal/strip"
)

// producers is the custom section in which the linker names its version.
func producers(version string) []byte {
	body := format.AppendSized([]byte("\x09producers\x01\x08language\x01\x02Go"), []byte(version))
	return format.AppendSized([]byte{format.CustomSection}, body)
}

func TestOtherGoVersionsAreRefused(t *testing.T) {
	steps := map[string]func([]byte) ([]byte, error){"Lines": strip.Lines, "Start": strip.Start}
	for version, want := range map[string]string{
		"go1.28.0":  "built by go1.28,",
		"go1.28rc1": "built by go1.28,",
		"go1.25.3":  "built by go1.25,",
		"go1.260":   "built by go1.260,",
		"":          "does not say which Go version",
	} {
		for name, step := range steps {
			if out, err := step(smallModule(version)); out != nil || err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s of a %q module: got %v, want %q", name, version, err, want)
			}
		}
	}
}
