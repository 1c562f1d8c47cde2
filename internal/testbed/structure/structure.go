// Package structure lets tests limit the size of types and keep a type's fields private to it within its package.
package structure

import (
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// Package is a type-checked package, without its tests.
type Package struct {
	*types.Package
	fset  *token.FileSet
	files []*ast.File
	uses  map[*ast.Ident]types.Object
}

// Load type-checks the packages that match a pattern of the go command, such as "." or "./...".
func Load(t *testing.T, pattern string) (packages []Package) {
	t.Helper()
	tier.Integration(t)
	const format = "{{.ImportPath}}\t{{.Export}}\t{{if and .GoFiles (not .DepOnly)}}{{.Dir}}{{end}}"
	list, err := exec.Command("go", "list", "-export", "-deps", "-f", format, pattern).Output()
	check(t, err)
	fset, exports := token.NewFileSet(), map[string]string{}
	open := func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
	config := types.Config{Importer: importer.ForCompiler(fset, "gc", open)}
	for line := range strings.Lines(string(list)) { // imports come first
		columns := strings.Split(strings.TrimRight(line, "\r\n"), "\t")
		path, dir := columns[0], columns[2]
		if exports[path] = columns[1]; dir == "" {
			continue
		}
		source, err := build.ImportDir(dir, 0)
		check(t, err)
		p := Package{fset: fset, uses: map[*ast.Ident]types.Object{}}
		for _, name := range source.GoFiles {
			file, err := parser.ParseFile(fset, filepath.Join(dir, name), nil, parser.SkipObjectResolution)
			check(t, err)
			p.files = append(p.files, file)
		}
		p.Package, err = config.Check(path, fset, p.files, &types.Info{Uses: p.uses})
		check(t, err)
		packages = append(packages, p)
	}
	return packages
}

// Struct returns the fields of a struct type.
func (p Package) Struct(name string) *types.Struct {
	return p.Scope().Lookup(name).Type().Underlying().(*types.Struct)
}

// CheckParts fails if a field of a part is used outside the part's methods and its constructor, newPart.
func (p Package) CheckParts(t *testing.T, parts ...string) {
	t.Helper()
	owners := map[types.Object]string{}
	for _, part := range parts {
		for field := range p.Struct(part).Fields() {
			owners[field] = part
		}
	}
	p.CheckFields(t, owners, func(user, owner string) bool {
		return strings.EqualFold(strings.TrimPrefix(user, "new"), owner)
	})
}

// CheckAssignments is CheckParts for parts whose fields anyone may read. It does not follow pointers to fields.
func (p Package) CheckAssignments(t *testing.T, parts ...string) {
	t.Helper()
	assigned := map[*ast.Ident]types.Object{}
	for _, file := range p.files {
		for node := range ast.Preorder(file) {
			for _, target := range targets(node) {
				for _, field := range selectedFields(target) {
					assigned[field] = p.uses[field]
				}
			}
		}
	}
	p.uses = assigned
	p.CheckParts(t, parts...)
}

// targets returns the expressions to which a statement assigns.
func targets(node ast.Node) []ast.Expr {
	switch x := node.(type) {
	case *ast.AssignStmt:
		return x.Lhs
	case *ast.IncDecStmt:
		return []ast.Expr{x.X}
	}
	return nil
}

// selectedFields returns b and d for a.b[c].d.
func selectedFields(expr ast.Expr) []*ast.Ident {
	switch x := expr.(type) {
	case *ast.SelectorExpr:
		return append(selectedFields(x.X), x.Sel)
	case *ast.IndexExpr:
		return selectedFields(x.X)
	}
	return nil
}

// CheckFields fails for each use of a field that mayUse refuses. owners has the name of each checked field's type. user
// is the receiver type of the method that uses the field, or else the name of the function.
func (p Package) CheckFields(t *testing.T, owners map[types.Object]string, mayUse func(user, owner string) bool) {
	t.Helper()
	checked := 0
	for _, file := range p.files {
		for _, decl := range file.Decls {
			fn, ok := decl.(*ast.FuncDecl)
			if !ok {
				continue
			}
			user := fn.Name.Name
			if fn.Recv != nil {
				user = strings.TrimPrefix(types.ExprString(fn.Recv.List[0].Type), "*")
			}
			for node := range ast.Preorder(fn) {
				id, _ := node.(*ast.Ident)
				if owner := owners[p.uses[id]]; owner != "" {
					checked++
					if !mayUse(user, owner) {
						t.Errorf("%s: %s uses the field %s.%s", p.fset.Position(id.Pos()), user, owner, id.Name)
					}
				}
			}
		}
	}
	if checked == 0 {
		t.Error("found no use of any field")
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
