package hyroute_test

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// These start browsers in network namespaces.
var linuxOnly = regexp.MustCompile(`^(compat|e2e|scenarios|internal/testbed/(lan|chromium|firefox|driver))(/|$)`)

type importerFunc func(path string) (*types.Package, error)

func (f importerFunc) Import(path string) (*types.Package, error) { return f(path) }

// This reads the source, because go vet would compile all dependencies for each system, which takes minutes.
func TestCodeAndTestsTypeCheckOnOtherSystems(t *testing.T) {
	tier.Integration(t)
	arguments := []string{"-test"}
	for importPath := range listPackages(t, "linux", "amd64", "./...") {
		if name, ok := ours(importPath); ok && !linuxOnly.MatchString(name) {
			arguments = append(arguments, importPath)
		}
	}
	fset, parsed := token.NewFileSet(), map[string]*ast.File{}
	for system, arch := range map[string]string{"windows": "amd64", "darwin": "amd64", "linux": "arm"} {
		checked := map[string]*types.Package{"unsafe": types.Unsafe}
		for _, p := range goList(t, system, arch, arguments...) {
			if p.ImportPath == "unsafe" || strings.HasSuffix(p.ImportPath, ".test") {
				continue
			}
			var files []*ast.File
			var err error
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
			config.Sizes = types.SizesFor("gc", arch)
			config.Error = func(err error) { t.Errorf("on %s/%s: %v", system, arch, err) }
			checked[p.ImportPath], _ = config.Check(p.ImportPath, fset, files, nil)
		}
	}
}
