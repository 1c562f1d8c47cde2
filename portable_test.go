package hyroute_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The end-to-end tests need Linux.
const portable = "./cmd/... ./host/... ./identity/... ./internal/... ./node/... ./p2p/... ./runtime/... ./stubs/... " +
	"./wasm/... ./web/..."

type importerFunc func(path string) (*types.Package, error)

func (f importerFunc) Import(path string) (*types.Package, error) { return f(path) }

// This reads the source, because go vet would compile all dependencies for each system, which takes minutes.
func TestCodeAndTestsTypeCheckOnOtherSystems(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	fset, parsed := token.NewFileSet(), map[string]*ast.File{}
	for _, system := range []string{"windows", "darwin"} {
		arguments := "list -deps -test -json=ImportPath,ImportMap,Dir,GoFiles,DepOnly " + portable
		list := exec.Command("go", strings.Fields(arguments)...)
		list.Env, list.Stderr = append(os.Environ(), "GOOS="+system, "GOARCH=amd64", "CGO_ENABLED=0"), os.Stderr
		out, err := list.Output()
		if err != nil {
			t.Fatal(err)
		}
		checked := map[string]*types.Package{"unsafe": types.Unsafe}
		for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); { // imports come first
			var p struct {
				ImportPath, Dir string
				ImportMap       map[string]string
				GoFiles         []string
				DepOnly         bool
			}
			if err := decoder.Decode(&p); err != nil {
				t.Fatal(err)
			}
			if p.ImportPath == "unsafe" || strings.HasSuffix(p.ImportPath, ".test") {
				continue
			}
			var files []*ast.File
			for _, name := range p.GoFiles {
				if name = filepath.Join(p.Dir, name); parsed[name] == nil {
					if parsed[name], err = parser.ParseFile(fset, name, nil, parser.SkipObjectResolution); err != nil {
						t.Fatal(err)
					}
				}
				files = append(files, parsed[name])
			}
			find := func(path string) (*types.Package, error) { return checked[cmp.Or(p.ImportMap[path], path)], nil }
			config := types.Config{IgnoreFuncBodies: p.DepOnly, Importer: importerFunc(find)}
			if checked[p.ImportPath], err = config.Check(p.ImportPath, fset, files, nil); err != nil {
				t.Fatalf("on %s: %v", system, err)
			}
		}
	}
}
