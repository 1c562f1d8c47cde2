package strip

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
)

// Names returns module without the names of the standard library's functions and types. hyroute's own names stay, so
// that the traceback of a trap remains readable. Start finds functions by name, so it must run before Names.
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

// scheduler is the prefix by which Go's scheduler recognizes its own goroutines, so Names keeps it.
const scheduler = "runtime."

// generated is the prefix of the functions that the compiler generates for a type.
const generated = "type:"

// packageOf returns the package name of a function of the standard library, and "" for any other function. A standard
// package's path has no dot in its first element.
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

// typeName matches the name of a type in memory (type Name in package internal/abi): flags, the length, and the text,
// which begins with a star.
var typeName = regexp.MustCompile(`(?s-i:[\x00-\x0f]([\x04-\x7f])(\*[ -~]+))`)

var qualifier = regexp.MustCompile(`(\w+)\.`)

// dropTypes clears the names of the types that refer only to the given packages.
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
