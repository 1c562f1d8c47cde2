package hyroute_test

import (
	"go/parser"
	"go/token"
	"path"
	"slices"
	"strings"
	"testing"
)

// supported are the packages that applications may rely on.
var supported = []string{"host", "identity", "node/auth", "node/server"}

// unsupportedMark is not "Deprecated:", which would fail the linters of programs that import such a package.
const unsupportedMark = "This package is not meant for applications."

// A reader of go doc learns from each importable package whether it is for applications. New ones belong in internal/.
func TestPackagesSayWhetherTheyAreSupported(t *testing.T) {
	comments, hasExample := map[string]string{}, map[string]bool{}
	for _, name := range files(t) {
		dir := path.Dir(name)
		if path.Ext(name) != ".go" || slices.Contains(strings.Split(dir, "/"), "internal") {
			continue
		}
		if strings.HasSuffix(name, "_test.go") {
			hasExample[dir] = hasExample[dir] || strings.Contains(string(read(t, name)), "\t// Output:")
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments|parser.PackageClauseOnly)
		if err != nil {
			t.Fatal(err)
		}
		if file.Name.Name != "main" {
			comments[dir] += file.Doc.Text()
		}
	}
	overview := comments["."]
	delete(comments, ".")
	for dir, comment := range comments {
		if strings.Contains(comment, unsupportedMark) == slices.Contains(supported, dir) {
			t.Errorf("%s must either be supported or say in its comment: %s", dir, unsupportedMark)
		}
	}
	manual := string(read(t, "docs/go.md"))
	for _, dir := range supported {
		if !hasExample[dir] {
			t.Errorf("%s has no runnable example", dir)
		}
		if !strings.Contains(overview, "["+module+"/"+dir+"]") {
			t.Errorf("doc.go does not name %s", dir)
		}
		if !strings.Contains(manual, "`"+dir+"`") {
			t.Errorf("docs/go.md does not name %s", dir)
		}
	}
}
