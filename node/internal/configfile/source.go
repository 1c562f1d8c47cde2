package configfile

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"
)

var blankLine = regexp.MustCompile(`(?m)^[ \t]+$`) // the parser refuses a tab in one

// parse returns the root of the only document, or nil if the file is empty.
func parse(text string) (ast.Node, error) {
	tokens := lexer.Tokenize(blankLine.ReplaceAllString(text, ""))
	tokens = slices.DeleteFunc(tokens, func(t *token.Token) bool { return t.Type == token.CommentType })
	for i, t := range tokens {
		// The parser silently drops all that follows an empty document.
		if i > 0 && t.Type == token.DocumentHeaderType && tokens[i-1].Type == t.Type {
			return nil, errorAt(t.Position.Line, "a second YAML document starts here; remove this line")
		}
	}
	if err := checkNesting(tokens); err != nil {
		return nil, err
	}
	file, err := parser.Parse(tokens, 0)
	if syntax, ok := errors.AsType[yaml.Error](err); ok && syntax.GetToken() != nil {
		line := syntax.GetToken().Position.Line
		cause := syntax.GetMessage()
		lines := strings.Split(text, "\n")
		switch source := lines[min(max(line, 1), len(lines))-1]; {
		case strings.HasPrefix(strings.TrimLeft(source, " "), "\t"):
			cause = "indent with spaces, not tabs"
		case strings.Contains(source, "\u00a0"):
			cause += "; the line contains a non-breaking space"
		case strings.Contains(source, ": #"), strings.Contains(source, ": *"):
			cause += "; " + quoteHint
		}
		// The source line is left out because it may hold a secret.
		return nil, errorAt(line, "invalid YAML: %s", cause)
	}
	if err != nil {
		return nil, err
	}
	var root ast.Node
	for _, document := range file.Docs {
		if document.Body == nil || document.Body.Type() == ast.DirectiveType {
			continue
		}
		if root != nil {
			return nil, errorAt(document.Body.GetToken().Position.Line,
				"this is in a second YAML document; remove the --- or ... before it")
		}
		root = document.Body
	}
	return root, nil
}

const quoteHint = `a value that starts with # or * needs quotes, as in "#"`

// variables holds the ${NAME} references of a file. They are replaced by placeholders before parsing, and expanded
// inside scalars afterwards. References therefore work in {flow: mappings}, are ignored in comments, and cannot change
// the file's structure.
type variables []string

var (
	reference   = regexp.MustCompile(`\$\$\{(\w*\})?|\$\{(\w+(:-[^}\n]*)?\})?|\x{e000}`)
	placeholder = regexp.MustCompile(`\x{e000}\d+_`)
)

func (v *variables) mask(text string) string { return reference.ReplaceAllStringFunc(text, v.add) }

// add returns a new placeholder for a reference, or for other text that expand restores unchanged.
func (v *variables) add(text string) string {
	*v = append(*v, text)
	return fmt.Sprintf("\ue000%d_", len(*v)-1)
}

var (
	keyOrList  = regexp.MustCompile(`[^\s,\[\]{}"']+:(\s|$)|\[[^\[\]{}]*\]`)
	innerColon = regexp.MustCompile(`:+[^\s:]`)
)

// maskColons hides the colons within keys and list items, as in {cognito:groups: [read:jobs]}. Inside braces the parser
// would end a key at each of them, although YAML does so only before a space. {key:value} keeps its meaning.
func (v *variables) maskColons(text string) string {
	return keyOrList.ReplaceAllStringFunc(text, func(found string) string {
		return innerColon.ReplaceAllStringFunc(found, func(colons string) string {
			next := strings.TrimLeft(colons, ":")
			return v.add(strings.TrimSuffix(colons, next)) + next
		})
	})
}

// occurIn reports whether masked text refers to a variable.
func (v variables) occurIn(text string) bool {
	return slices.ContainsFunc(placeholder.FindAllString(text, -1), func(found string) bool {
		return strings.HasPrefix(v.original(found), "${")
	})
}

// original returns the text that a placeholder stands for. An escape in the file can imitate one, which stays as it is.
func (v variables) original(found string) string {
	i, err := strconv.Atoi(strings.Trim(found, "\ue000_"))
	if err != nil || i >= len(v) {
		return found
	}
	return v[i]
}

func (v variables) expand(text string) (expanded string, err error) {
	expanded = placeholder.ReplaceAllStringFunc(text, func(found string) string {
		inner, ok := strings.CutPrefix(v.original(found), "${")
		if !ok {
			return strings.TrimPrefix(v.original(found), "$")
		}
		name, fallback, optional := strings.Cut(strings.TrimSuffix(inner, "}"), ":-")
		switch value := os.Getenv(name); {
		case name == "":
			err = errors.New("write a variable as ${NAME} or ${NAME:-default}, and a literal ${ as $${")
		case value != "":
			return value
		case !optional:
			err = fmt.Errorf("environment variable %s is not set or is empty", name)
		}
		return fallback
	})
	return expanded, err
}
