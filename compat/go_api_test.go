package compat

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
)

const apidiffVersion = "v0.0.0-20261211212107-2c960c75c82f"

// publicPackages are those that the manual shows.
var publicPackages = []string{"host", "identity", "node/server", "node/auth", "node/destinations"}

// cached returns the path of a file that is kept with a release. If the file is missing, create writes it under
// another path, so that no run sees a part of it.
func cached(t *testing.T, release testbed.Build, name string, create func(path string)) string {
	folder := release.Path("bin/apidiff-" + apidiffVersion)
	path := filepath.Join(folder, name)
	if _, err := os.Stat(path); err == nil {
		return path
	}
	check(t, os.MkdirAll(folder, 0o755))
	scratch, err := os.MkdirTemp(folder, "")
	check(t, err)
	defer os.RemoveAll(scratch)
	create(filepath.Join(scratch, name))
	check(t, os.Rename(filepath.Join(scratch, name), path))
	return path
}

// TestGoAPI has apidiff compare the public packages. A name may change only if the release's manual does not show it.
func TestGoAPI(t *testing.T) {
	release, current := startWithRelease(t)
	apidiff := cached(t, release, "apidiff", func(path string) {
		run(t, ".", "env", "GOFLAGS=-trimpath", "GOBIN="+filepath.Dir(path),
			"go", "install", "golang.org/x/exp/cmd/apidiff@"+apidiffVersion)
	})
	shown := namesInCode(manualOf(t, release))
	if !shown["Connect"] {
		t.Fatalf("found only these names in the manual: %v", shown)
	}
	for _, name := range publicPackages {
		export := func(b testbed.Build, file string) {
			// -trimpath shares the build cache with `make build`.
			run(t, b.Root, "env", "GOFLAGS=-trimpath", apidiff, "-w", file, "github.com/hyroute/hyroute/"+name)
		}
		released := cached(t, release, path.Base(name)+".api", func(file string) { export(release, file) })
		now := filepath.Join(t.TempDir(), "current.api")
		export(current, now)
		for change := range strings.Lines(run(t, ".", apidiff, "-incompatible", released, now)) {
			m := changedName.FindStringSubmatch(change)
			if m == nil || isShown(shown, m[1], change) && !isHarmless(change) {
				t.Errorf("%s: incompatible change: %s", name, change)
			}
		}
	}
}

var (
	changedName  = regexp.MustCompile(`^- ([^:]*?)(?:, method set of [^:]*)?: `)
	code         = regexp.MustCompile("(?s)```go\n.*?```|```.*?```|`[^`]+`")
	exportedName = regexp.MustCompile(`\b[A-Z]\w*`)
	packagePath  = regexp.MustCompile(`github\.com/hyroute/hyroute/(\w+/)*`)
)

// namesInCode returns the capitalized words in the Go blocks and the inline code of a Markdown text.
func namesInCode(markdown string) map[string]bool {
	names := map[string]bool{}
	for _, text := range code.FindAllString(markdown, -1) {
		if strings.HasPrefix(text, "```") && !strings.HasPrefix(text, "```go\n") {
			continue
		}
		for _, name := range exportedName.FindAllString(text, -1) {
			names[name] = true
		}
	}
	return names
}

// isShown reports whether the manual has the changed name. A method that is added concerns its interface.
func isShown(shown map[string]bool, name, change string) bool {
	parts := exportedName.FindAllString(name, -1)
	if strings.HasSuffix(change, ": added\n") {
		parts = parts[:len(parts)-1]
	}
	return len(parts) == 0 || shown[parts[len(parts)-1]]
}

// handleComparison matches the loss of == on structs that programs hold only by pointer.
var handleComparison = regexp.MustCompile(`^- (Room|Resolver): old is comparable, new is not`)

func isHarmless(change string) bool { return onlyMoved(change) || handleComparison.MatchString(change) }

// onlyMoved reports whether a signature differs only in the folders of the packages that it names. Programs reach such
// types without importing them.
func onlyMoved(change string) bool {
	_, types, _ := strings.Cut(packagePath.ReplaceAllString(change, ""), ": changed from ")
	before, after, ok := strings.Cut(strings.TrimSpace(types), " to ")
	return ok && before == after
}
