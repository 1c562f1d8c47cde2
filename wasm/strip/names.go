package strip

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
)

// Names gives module without the names of what is Go's own, functions and types; ours stay, for whoever reads what a trap says. Start finds
// functions by their names, so it comes before.
func Names(module []byte) ([]byte, error) {
	m, t, err := open(module)
	if err != nil {
		return nil, err
	}
	packages := map[string]bool{}
	for i := range t.count {
		d, err := t.description(i)
		if err != nil {
			return nil, fmt.Errorf("strip: function %d of %d: %w", i, t.count, err)
		}
		name, _, _ := bytes.Cut(t.names[get(d, nameAt):], []byte{0})
		from := packageOf(string(name))
		packages[from] = true
		if from != "" || bytes.HasPrefix(name, []byte(generated)) {
			clear(bytes.TrimPrefix(name, []byte(scheduler)))
		}
	}
	dropTypes(m.image, packages)
	return m.bytes(), nil
}

// scheduler begins the names by which the scheduler knows its own goroutines.
const scheduler = "runtime."

// generated begins the names of functions that the compiler makes of a type.
const generated = "type:"

// packageOf is the name of the package that a function belongs to, if it is one of the standard library, whose paths have no dot in their first
// part.
func packageOf(function string) string {
	if strings.HasPrefix(function, "main.") || strings.HasPrefix(function, generated) {
		return ""
	}
	path := ""
	last := function
	if i := strings.LastIndexByte(function, '/'); i >= 0 {
		path = function[:i]
		last = function[i+1:]
	}
	first, _, _ := strings.Cut(path, "/")
	name, _, ok := strings.Cut(last, ".")
	if !ok || strings.Contains(first, ".") {
		return ""
	}
	return name
}

// typeName is how the name of a type lies in memory (type Name in package internal/abi): flags, its length, and the text, which begins with a star.
var typeName = regexp.MustCompile(`(?s-i:[\x00-\x0f]([\x04-\x7f])(\*[ -~]+))`)

var qualifier = regexp.MustCompile(`(\w+)\.`)

// dropTypes clears the names of types that are made of nothing but types of these packages.
func dropTypes(image []byte, packages map[string]bool) {
	for at := 0; ; {
		found := typeName.FindSubmatchIndex(image[at:])
		if found == nil {
			return
		}
		length := int(image[at+found[2]])
		start := at + found[4]
		at = start + 1
		if start+length > len(image) {
			return
		}
		name := image[start : start+length]
		used := qualifier.FindAllSubmatch(name, -1)
		all := len(used) > 0
		for _, q := range used {
			all = all && packages[string(q[1])]
		}
		for _, c := range name {
			all = all && c >= ' ' && c <= '~'
		}
		if all {
			clear(name)
		}
	}
}
