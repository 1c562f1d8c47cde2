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
	"github.com/goccy/go-yaml/parser"

	"github.com/hyroute/hyroute/internal/textfile"
)

// normalize returns the file as UTF-8 with LF line ends and no byte order mark.
func normalize(data []byte) string { return string(textfile.Decode(data)) }

var documentMarker = regexp.MustCompile(`^(---|\.\.\.)([ \t]+|$)`)

// singleDocument removes document markers and directives, keeping line numbers, and refuses a second document.
func singleDocument(text string) (string, error) {
	lines := strings.Split(text, "\n")
	started := false
	ended := 0
	for i, line := range lines {
		if strings.ContainsRune(line, 0) {
			return "", errorAt(i+1, "the file contains a NUL byte; save it as UTF-8 text")
		}
		if marker := documentMarker.FindString(line); marker != "" {
			line = line[len(marker):]
			if started && ended == 0 {
				ended = i + 1
			}
		}
		content := strings.TrimLeft(line, " \t")
		switch {
		case content == "", !started && line[0] == '%':
			line = ""
		case content[0] == '#':
		case ended > 0:
			return "", errorAt(ended, "a second YAML document starts here; remove this line to merge the two")
		default:
			started = true
		}
		lines[i] = line
	}
	return strings.Join(lines, "\n"), nil
}

// parse returns the root of the only document, or nil if the file is empty.
func parse(text string) (ast.Node, error) {
	text, err := singleDocument(text)
	if err != nil {
		return nil, err
	}
	file, err := parser.ParseBytes([]byte(text), 0)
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
	if err != nil || len(file.Docs) == 0 {
		return nil, err
	}
	return file.Docs[0].Body, nil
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
