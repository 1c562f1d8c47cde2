package endurance_test

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	moduleRoot  = "../../../.."
	stepsImport = `; import countedSteps "github.com/hyroute/hyroute/internal/testbed/steps"`
)

// sources holds the text of the product's Go files, by absolute path.
type sources map[string]string

func readSources() sources {
	all := sources{}
	folders := []string{"host", "internal/machine", "internal/relaycrypt", "node", "p2p", "runtime", "stubs"}
	for _, folder := range folders {
		check(filepath.WalkDir(inModule(folder), func(path string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
				all[path] = string(must(os.ReadFile(path)))
			}
			return err
		}))
	}
	return all
}

func inModule(path string) string { return must(filepath.Abs(filepath.Join(moduleRoot, path))) }

// shrink ends the test unless each bound matches once. A run with the product's own value would report a false leak.
func (all sources) shrink(t *testing.T, bounds []bound) {
	var stale []string
	for _, b := range bounds {
		pattern := regexp.MustCompile("(" + b.before + `)[\w. *<]+(\(\))?`)
		folder := inModule(b.folder)
		found := 0
		for path, text := range all {
			if filepath.Dir(path) == folder {
				found += len(pattern.FindAllString(text, -1))
				all[path] = pattern.ReplaceAllString(text, "${1}"+b.value)
			}
		}
		if found != 1 {
			stale = append(stale, fmt.Sprintf("%s has %d matches of %#q, want 1", b.folder, found, b.before))
		}
	}
	if len(stale) > 0 {
		t.Fatalf("bounds_test.go does not fit the source:\n%s", strings.Join(stale, "\n"))
	}
}

// countSteps adds the calls of package steps. Line numbers stay as they are.
func (all sources) countSteps() {
	for path, text := range all {
		file := must(parser.ParseFile(token.NewFileSet(), path, text, parser.SkipObjectResolution))
		insert := func(at token.Pos, addition string) {
			offset := at - file.FileStart
			text = text[:offset] + addition + text[offset:]
		}
		braces := repeatedBlocks(file)
		for _, brace := range slices.Backward(braces) {
			insert(brace+1, "countedSteps.Take();")
		}
		if len(braces) > 0 {
			insert(file.Name.End(), stepsImport)
		}
		all[path] = text
	}
}

// repeatedBlocks returns the opening braces of loops, and of function literals, which the library's loops call.
func repeatedBlocks(file *ast.File) (braces []token.Pos) {
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.ForStmt:
			braces = append(braces, node.Body.Lbrace)
		case *ast.RangeStmt:
			braces = append(braces, node.Body.Lbrace)
		case *ast.FuncLit:
			braces = append(braces, node.Body.Lbrace)
		}
	}
	slices.Sort(braces)
	return braces
}

// overlayFlag writes the sources, and returns the flag that has the go command use them.
func (all sources) overlayFlag(parent string) string {
	folder := must(os.MkdirTemp(parent, "sources"))
	copies := map[string]string{}
	for path, text := range all {
		copies[path] = filepath.Join(folder, fmt.Sprint(len(copies), ".go"))
		check(os.WriteFile(copies[path], []byte(text), 0o600))
	}
	overlay := filepath.Join(folder, "overlay.json")
	check(os.WriteFile(overlay, must(json.Marshal(map[string]any{"Replace": copies})), 0o600))
	return "-overlay=" + overlay
}

// buildWith compiles this test with other bounds, and returns the command that runs it.
func buildWith(t *testing.T, folder string, bounds []bound) []string {
	all := readSources()
	all.shrink(t, bounds)
	moduleOverlay := all.overlayFlag(folder)
	all.countSteps()
	program := filepath.Join(folder, "endurance")
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-ldflags=-s -w",
		all.overlayFlag(folder), "-o", program)
	output, err := build.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	return []string{program, "-module-overlay=" + moduleOverlay}
}
