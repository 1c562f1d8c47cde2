// Package hyroute_test holds the rules of this tree as tests, each with its reason.
//
// A rule that nobody checks is a wish. Whoever wants to break one changes it here, in the same commit, and says why in
// RATIONALE.md.
package hyroute_test

import (
	"encoding/json"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/hyroute/hyroute"

// machine are the packages that decide: no I/O, no clock, and compiled into the module.
var machine = []string{
	"internal/congestion",
	"runtime/internal/agenda", "runtime/internal/ledger", "runtime/internal/names", "runtime/internal/order",
	"runtime/internal/pool", "runtime/internal/random", "runtime/snapshot",
	"runtime/address", "runtime/jsontext", "runtime/message", "runtime/frame", "runtime/policy", "runtime/resolver", "runtime/session", "runtime/engine", "runtime/wire",
}

// service is what the parts of a node that run on a runtime of their own may reach.
var service = append([]string{"identity", "stubs", "p2p", "host", "node"}, machine...)

// mayImport says what of this module a package (and all below its folder) may reach, tests left out. Imports point one
// way only, so that the machine can be read, tested and compiled without any body, and a body without the others.
// A package that stands in no line here fails the test: where it belongs is a decision to take, not to slip in.
var mayImport = map[string][]string{
	"identity": {"runtime/address"},

	"runtime/internal/agenda": {},
	"runtime/internal/ledger": {},
	"runtime/internal/names":  {},
	"runtime/internal/order":  {},
	"runtime/internal/pool":   {},
	"runtime/internal/random": {"runtime/address", "runtime/internal/order", "runtime/snapshot"},
	"runtime/snapshot":        {"runtime/address", "runtime/internal/order"},

	"runtime/address":  {},
	"runtime/jsontext": {},
	"runtime/message":  {"runtime/address", "runtime/jsontext", "runtime/frame"}, // frame: for its varints
	"runtime/frame":    {"runtime/address"},
	"runtime/policy":   {"runtime/address", "runtime/jsontext", "runtime/internal/order"},
	"runtime/resolver": {
		"runtime/address", "runtime/jsontext", "runtime/policy",
		"runtime/internal/agenda", "runtime/internal/names", "runtime/internal/order", "runtime/internal/random",
		"runtime/snapshot",
	},
	"runtime/session": {
		"runtime/address", "runtime/frame",
		"runtime/internal/agenda", "runtime/internal/ledger", "runtime/internal/names", "runtime/internal/order",
		"runtime/internal/pool", "runtime/internal/random", "runtime/snapshot",
	},
	"runtime/engine": {
		"runtime/address", "runtime/jsontext", "runtime/message", "runtime/frame", "runtime/policy", "runtime/resolver", "runtime/session",
		"runtime/internal/agenda", "runtime/internal/ledger", "runtime/internal/names", "runtime/internal/order",
		"runtime/internal/pool", "runtime/internal/random", "runtime/snapshot",
	},
	"runtime/wire": machine,
	"wasm":         machine,

	"stubs": {"identity", "runtime/address", "runtime/jsontext", "runtime/message", "runtime/frame"},
	"p2p":   {"identity", "stubs", "runtime/address", "runtime/jsontext", "runtime/message", "runtime/frame"}, // stubs: one face for every stub
	"node":  {"identity", "runtime/address", "runtime/jsontext", "runtime/message", "runtime/frame", "runtime/session"},
	"host":  append([]string{"identity", "stubs", "p2p"}, machine...),

	"node/server": append([]string{
		"web", "node/internal/federation", "node/internal/protocol/httpapi", "node/internal/rooms",
	}, service...),
	"node/internal/federation":       service,
	"node/internal/protocol/httpapi": append([]string{"node/internal/rooms"}, service...),
	"node/internal/rooms":            service,

	"internal": append([]string{"identity"}, machine...), // shared by clients and node, so it may reach neither

	"internal/testbed":          append([]string{"identity", "stubs", "p2p", "host"}, machine...),
	"internal/testbed/embedded": append([]string{"node/server", "web"}, service...),
	"internal/testbed/bubble":   append([]string{"node/server", "web"}, service...),

	"cmd/hyroute": append([]string{"identity", "stubs", "p2p", "host", "node", "node/server", "web", "scenarios"}, machine...),
	"web":         {},

	"scenarios":            append([]string{"host"}, machine...),
	"e2e":                  append([]string{"identity", "stubs", "p2p", "host", "scenarios"}, machine...),
	"e2e/internal/apitest": append([]string{"identity", "stubs", "p2p", "host", "node", "node/server", "web", "scenarios", "e2e"}, machine...),
	"compat":               append([]string{"identity", "stubs", "p2p", "host", "e2e"}, machine...),
	"e2e/internal/soak":    append([]string{"identity", "stubs", "p2p", "host", "node", "scenarios", "e2e"}, machine...),
}

// heavy are standard packages that the machine may not reach. time, os and math/rand because time, randomness and I/O
// are input; fmt, encoding/json, net/url, log and crypto because of what they weigh in a page (up to 261 KB in brotli).
// A name that ends in / stands for everything below it.
var heavy = []string{
	"time", "os", "os/", "fmt", "encoding/json", "net", "net/", "log", "log/", "math/rand", "math/rand/", "crypto", "crypto/",
	"context", "regexp", "io/fs", "syscall", "text/", "html/",
}

type goPackage struct {
	ImportPath, Dir, Doc string
	Standard, DepOnly    bool
	Deps                 []string
	GoFiles              []string
	ImportMap            map[string]string
	Module               *struct{ Path string }
}

// goList runs `go list -deps` for a system. A package stands after those that it imports.
func goList(t *testing.T, goos, goarch string, arguments ...string) []goPackage {
	t.Helper()
	const fields = "-json=ImportPath,Dir,Doc,Standard,DepOnly,Deps,GoFiles,ImportMap,Module"
	command := exec.Command("go", append([]string{"list", "-deps", fields}, arguments...)...)
	command.Env = append(os.Environ(), "GOOS="+goos, "GOARCH="+goarch, "CGO_ENABLED=0")
	command.Stderr = os.Stderr
	out, err := command.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var packages []goPackage
	for decoder := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p goPackage
		if err := decoder.Decode(&p); errors.Is(err, io.EOF) {
			return packages
		} else if err != nil {
			t.Fatalf("go list: %v", err)
		}
		packages = append(packages, p)
	}
}

// listPackages asks the go command about the packages of this module and all that they reach, for a system.
func listPackages(t *testing.T, goos, goarch, pattern string) map[string]goPackage {
	t.Helper()
	packages := map[string]goPackage{}
	for _, p := range goList(t, goos, goarch, "-e", pattern) {
		packages[p.ImportPath] = p
	}
	return packages
}

// ours cuts the module's path off, and says whether the package is of this module.
func ours(importPath string) (string, bool) {
	return strings.CutPrefix(importPath, module+"/")
}

// owner is the longest line of mayImport that a package stands under.
func owner(name string) (string, bool) {
	for dir := name; dir != "."; dir = path.Dir(dir) {
		if _, ok := mayImport[dir]; ok {
			return dir, true
		}
	}
	return "", false
}

func TestImportsPointOneWay(t *testing.T) {
	for _, p := range listPackages(t, "linux", "amd64", "./...") {
		name, ok := ours(p.ImportPath)
		if !ok || len(p.GoFiles) == 0 {
			continue
		}
		from, ok := owner(name)
		if !ok {
			t.Errorf("%s: no line in mayImport: decide what it may import", name)
			continue
		}
		for _, dep := range p.Deps {
			reached, ok := ours(dep)
			if !ok {
				continue
			}
			to, ok := owner(reached)
			shared := to == "internal" || to == "internal/testbed"
			// Whoever may reach the server reaches its parts through it.
			served := strings.HasPrefix(to, "node/") && slices.Contains(mayImport[from], "node/server")
			if !ok || to != from && !shared && !served && !slices.Contains(mayImport[from], to) {
				t.Errorf("%s reaches %s: it may reach only %v", name, reached, mayImport[from])
			}
		}
	}
}

// The machine runs in pages and at the edge, where each kilobyte is paid by every visitor, and gives equal output for
// equal input: it may reach neither heavy packages nor those that know time, chance or the outside. Nor may it have
// dependencies: what is not of this module or the standard library is refused whatever it is.
func TestMachineReachesNothingHeavy(t *testing.T) {
	packages := listPackages(t, "linux", "amd64", "./...")
	for _, name := range machine {
		p, ok := packages[module+"/"+name]
		if !ok {
			t.Errorf("%s: no such package", name)
			continue
		}
		for _, dep := range p.Deps {
			if _, ok := ours(dep); !ok && !packages[dep].Standard {
				t.Errorf("%s reaches %s: the machine has no dependencies", name, dep)
			}
			for _, h := range heavy {
				if dep == h || strings.HasSuffix(h, "/") && strings.HasPrefix(dep, h) {
					t.Errorf("%s reaches %s", name, dep)
				}
			}
		}
	}
}

// The module is what a page loads: the rule holds for what is built for wasip1 too, where other files are chosen.
// The Go runtime itself brings syscall there, so that one is left out.
func TestModuleReachesNothingHeavy(t *testing.T) {
	packages := listPackages(t, "wasip1", "wasm", "./wasm")
	p, ok := packages[module+"/wasm"]
	if !ok {
		t.Fatal("wasm: no such package")
	}
	for _, dep := range p.Deps {
		if _, ok := ours(dep); !ok && !packages[dep].Standard {
			t.Errorf("wasm reaches %s: the module has no dependencies", dep)
		}
		for _, h := range heavy {
			if h != "syscall" && (dep == h || strings.HasSuffix(h, "/") && strings.HasPrefix(dep, h)) {
				t.Errorf("wasm reaches %s", dep)
			}
		}
	}
}

// files are all files that a person wrote, by slash path.
func files(t *testing.T) []string {
	t.Helper()
	var all []string
	err := filepath.WalkDir(".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			if slices.Contains([]string{".git", ".venv", "node_modules", "dist", "bin", "testdata"}, entry.Name()) {
				return fs.SkipDir
			}
			return nil
		}
		all = append(all, filepath.ToSlash(name))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func isSource(name string) bool {
	return slices.Contains([]string{".go", ".ts", ".js", ".mjs"}, path.Ext(name)) && !strings.HasSuffix(name, ".d.ts")
}

// Such a name says that its owner did not know what the thing is, and whatever fits nowhere else gathers behind it.
var vague = regexp.MustCompile(`(?i)util|helper|manager`)

// declared finds the names that TypeScript and JavaScript declare.
var declared = regexp.MustCompile(`(?m)\b(?:class|interface|type|enum|function|const|let)\s+([A-Za-z_$][\w$]*)`)

func TestNamesAreNotVague(t *testing.T) {
	for _, name := range files(t) {
		if vague.MatchString(name) {
			t.Errorf("%s: a vague name", name)
		}
		if !isSource(name) {
			continue
		}
		text := read(t, name)
		for _, identifier := range declaredIn(t, name, text) {
			if vague.MatchString(identifier) {
				t.Errorf("%s declares %s: a vague name", name, identifier)
			}
		}
	}
}

func declaredIn(t *testing.T, name string, text []byte) []string {
	t.Helper()
	var found []string
	if path.Ext(name) != ".go" {
		for _, m := range declared.FindAllSubmatch(text, -1) {
			found = append(found, string(m[1]))
		}
		return found
	}
	file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range file.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			found = append(found, d.Name.Name)
		case *ast.GenDecl:
			for _, s := range d.Specs {
				switch s := s.(type) {
				case *ast.TypeSpec:
					found = append(found, s.Name.Name)
				case *ast.ValueSpec:
					for _, n := range s.Names {
						found = append(found, n.Name)
					}
				}
			}
		}
	}
	return found
}

// A warning that is silenced is a warning that the next reader does not get. Either it is right, or the rule goes.
func TestNoLintSuppressions(t *testing.T) {
	suppressions := regexp.MustCompile(`//\s?no` + `lint|//lint:` + `ignore|//lint:` + `file-ignore|#no` + `sec|@ts-` + `(ignore|nocheck|expect-error)|es` + `lint-disable|biome-` + `ignore`)
	for _, name := range files(t) {
		if !isSource(name) {
			continue
		}
		text := read(t, name)
		for i, line := range strings.Split(string(text), "\n") {
			if m := suppressions.FindString(line); m != "" {
				t.Errorf("%s:%d: %s", name, i+1, m)
			}
		}
	}
}

// A reader who opens a folder learns first what it is for: a Go package by its comment, a folder of scripts by a README
// or by a file that begins with a comment.
func TestEveryFolderSaysWhatItIs(t *testing.T) {
	said := map[string]bool{}
	for _, name := range files(t) {
		dir, base := path.Split(name)
		goFile := path.Ext(name) == ".go"
		if !isSource(name) && base != "README.md" {
			continue
		}
		text := read(t, name)
		switch {
		case base == "README.md":
			said[dir] = true
		case goFile:
			file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ParseComments|parser.PackageClauseOnly)
			if err != nil {
				t.Fatal(err)
			}
			said[dir] = said[dir] || file.Doc != nil
		default:
			start := strings.TrimSpace(strings.TrimPrefix(string(text), "#!/usr/bin/env node\n"))
			said[dir] = said[dir] || strings.HasPrefix(start, "//") || strings.HasPrefix(start, "/*")
		}
	}
	for dir, ok := range said {
		if !ok {
			t.Errorf("%s: nothing says what this folder is for", dir)
		}
	}
}

// read gives what a file of this tree holds.
func read(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// CONTRIBUTING has a map of the tree. A folder that it leaves out is one that nobody finds.
func TestMapNamesEveryFolder(t *testing.T) {
	_, layout, _ := strings.Cut(string(read(t, "CONTRIBUTING.md")), "\n## Repository layout\n")
	layout, _, _ = strings.Cut(layout, "\n#")
	entries, err := os.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		name := e.Name()
		if !e.IsDir() || strings.HasPrefix(name, ".") || slices.Contains([]string{"bin", "data", "dist", "node_modules"}, name) {
			continue
		}
		if !strings.Contains(layout, name+"/") {
			t.Errorf("CONTRIBUTING.md: the map does not mention %s/", name)
		}
	}
}
