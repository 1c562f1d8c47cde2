// Package overlay lets a test compile a changed copy of the product, such as one that counts its steps.
package overlay

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const stepsImport = `; import countedSteps "github.com/hyroute/hyroute/internal/testbed/steps"`

// Sources holds the text of Go files, by absolute path.
type Sources map[string]string

// Read returns the Go files below some folders of root, without their tests.
func Read(root string, folders ...string) (Sources, error) {
	all := Sources{}
	add := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		all[path] = string(text)
		return err
	}
	root, err := filepath.Abs(root)
	for _, folder := range folders {
		if err == nil {
			err = filepath.WalkDir(filepath.Join(root, folder), add)
		}
	}
	return all, err
}

// CountSteps adds the calls of package steps. Line numbers stay as they are.
func (all Sources) CountSteps() error {
	for path, text := range all {
		file, err := parser.ParseFile(token.NewFileSet(), path, text, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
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
	return nil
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

// Flag writes the sources below parent, and returns the flag that has the go command use them.
func (all Sources) Flag(parent string) (string, error) {
	folder, err := os.MkdirTemp(parent, "sources")
	if err != nil {
		return "", err
	}
	copies := map[string]string{}
	for path, text := range all {
		copies[path] = filepath.Join(folder, fmt.Sprint(len(copies), ".go"))
		if err := os.WriteFile(copies[path], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	list, _ := json.Marshal(map[string]any{"Replace": copies}) // it has only strings
	file := filepath.Join(folder, "overlay.json")
	return "-overlay=" + file, os.WriteFile(file, list, 0o600)
}
