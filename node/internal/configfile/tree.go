package configfile

import (
	"strings"
	"unicode/utf8"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"

	"github.com/hyroute/hyroute/internal/textfile"
)

// kind is the shape of a value, as error messages name it.
type kind string

const (
	null    kind = "no value"
	scalar  kind = "a single value"
	list    kind = "a list"
	mapping kind = `"key: value" pairs`
)

// style says how far a scalar's author has shown that its text is meant as it is.
type style int

const (
	unmarked style = iota
	quoted         // in quotes, and without variables
	tagged         // after !!str
)

// value is a YAML node with aliases, merges and variables resolved. A scalar keeps the text that was typed.
type value struct {
	kind    kind
	line    int
	text    string
	style   style
	items   []*value
	entries []entry

	depth, size int // with all that its aliases stand for
}

type entry struct {
	key   string
	value *value
}

// treeBuilder turns the parser's syntax tree into values.
type treeBuilder struct {
	variables  variables
	anchors    map[string]value
	repeatable int // how many more bytes aliases may stand for
}

func readTree(data []byte) (*value, error) {
	text, err := textfile.Decode(data)
	if err != nil {
		return nil, errorAt(1, "%v", err)
	}
	b := treeBuilder{anchors: map[string]value{}, repeatable: minRepeated + maxRepeatFactor*min(len(text), 16<<20)}
	root, err := parse(b.variables.maskColons(b.variables.mask(string(text))))
	if err != nil {
		return nil, err
	}
	return b.build(root)
}

func (b *treeBuilder) build(node ast.Node) (*value, error) {
	v, err := b.convert(node)
	if err != nil {
		return nil, err
	}
	v.measure()
	if v.depth > maxDepth {
		return nil, errTooDeep(v.line)
	}
	return v, nil
}

func (b *treeBuilder) convert(node ast.Node) (*value, error) {
	if node == nil {
		return &value{kind: null}, nil
	}
	line := node.GetToken().Position.Line
	switch n := node.(type) {
	case *ast.NullNode, *ast.CommentGroupNode:
		return &value{kind: null, line: line}, nil
	case *ast.AnchorNode:
		v, err := b.build(n.Value)
		if err == nil {
			b.anchors[n.Name.GetToken().Value] = *v
		}
		return v, err
	case *ast.AliasNode:
		v, ok := b.anchors[n.Value.GetToken().Value]
		if !ok {
			return nil, errorAt(line, "unknown YAML alias %.60q; %s", "*"+n.Value.GetToken().Value, quoteHint)
		}
		if b.repeatable -= v.size; b.repeatable < 0 {
			return nil, errorAt(line, "the aliases repeat more than %d times the size of the file", maxRepeatFactor)
		}
		return &v, nil
	case *ast.TagNode:
		if tag := n.Start.Value; !strings.HasPrefix(tag, "!!") || tag == "!!binary" {
			return nil, errorAt(line, "the YAML tag %.60q is not supported; quote a value that starts with !", tag)
		}
		v, err := b.build(n.Value)
		if err == nil && n.Start.Value == "!!str" {
			v.style = tagged
		}
		return v, err
	case *ast.MappingKeyNode:
		return b.build(n.Value)
	case *ast.MappingNode:
		return b.mapping(line, n.Values...)
	case *ast.MappingValueNode:
		return b.mapping(line, n)
	case *ast.SequenceNode:
		v := &value{kind: list, line: line}
		for _, child := range n.Values {
			item, err := b.build(child)
			if err != nil {
				return nil, err
			}
			v.items = append(v.items, item)
		}
		return v, nil
	case *ast.LiteralNode:
		return b.scalar(line, n.Value.Value)
	}
	t := node.GetToken()
	if t.Type == token.StringType {
		if strings.IndexAny(t.Value, "“”„‘’") == 0 {
			return nil, errorAt(line, `the value is in typographic quotes; use straight ones (")`)
		}
		if _, rest, _ := strings.Cut(strings.TrimSpace(t.Origin), "\n"); strings.HasPrefix(strings.TrimSpace(rest),
			"- ") {
			return nil, errorAt(line, "the next list item is indented too far and would become part of this value")
		}
		return b.scalar(line, strings.TrimSpace(t.Value))
	}
	v, err := b.scalar(line, t.Value)
	if err == nil && t.Indicator == token.QuotedScalarIndicator && !b.variables.occurIn(t.Value) {
		v.style = quoted
	}
	return v, err
}

func (b *treeBuilder) scalar(line int, text string) (*value, error) {
	if strings.ContainsRune(text, utf8.RuneError) {
		return nil, errorAt(line, "the text is not valid UTF-8; save the file as UTF-8")
	}
	text, err := b.variables.expand(text)
	if err != nil {
		return nil, errorAt(line, "%v", err)
	}
	return &value{kind: scalar, line: line, text: text}, nil
}

func (b *treeBuilder) mapping(line int, pairs ...*ast.MappingValueNode) (*value, error) {
	v := &value{kind: mapping, line: line}
	seen := map[string]bool{}
	var merged []*value
	for _, pair := range pairs {
		key, err := b.build(pair.Key)
		if err != nil {
			return nil, err
		}
		child, err := b.build(pair.Value)
		if err != nil {
			return nil, err
		}
		child.line = key.line
		switch {
		case pair.Key.IsMergeKey() && child.kind == list:
			merged = append(merged, child.items...)
		case pair.Key.IsMergeKey():
			merged = append(merged, child)
		case seen[key.text]:
			return nil, errorAt(key.line, "the key %.60q appears twice", key.text)
		default:
			seen[key.text] = true
			v.entries = append(v.entries, entry{key.text, child})
		}
	}
	for _, source := range merged {
		if source.kind != mapping {
			return nil, errorAt(source.line, "<< merges %s, got %s", mapping, source.kind)
		}
		for _, e := range source.entries {
			if !seen[e.key] {
				seen[e.key] = true
				v.entries = append(v.entries, e)
			}
		}
	}
	return v, nil
}
