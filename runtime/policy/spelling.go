package policy

import "strings"

// These helpers handle ASCII only: those of package strings would add the Unicode tables to the WebAssembly module.

var (
	yesWords = []string{"true", "yes", "allow"}
	noWords  = []string{"false", "no", "deny"}
)

func trim(s string) string {
	for s != "" && s[0] <= ' ' {
		s = s[1:]
	}
	for s != "" && s[len(s)-1] <= ' ' {
		s = s[:len(s)-1]
	}
	return s
}

// fold trims s and puts it in lower case.
func fold(s string) string {
	b := []byte(trim(s))
	for i, c := range b {
		if c >= 'A' && c <= 'Z' {
			b[i] += 'a' - 'A'
		}
	}
	return string(b)
}

func indexFold(names []string, name string) int {
	name = fold(name)
	for i, n := range names {
		if fold(n) == name {
			return i
		}
	}
	return -1
}

// canonicalPattern spells a pattern as address.Parse spells addresses. Otherwise a rule that blocks "*.Spam.example"
// would never apply.
func canonicalPattern(a attribute, pattern string) string {
	if a != source && a != target && a != peer {
		return fold(pattern)
	}
	scheme, rest, ok := strings.Cut(pattern, "://")
	if !ok {
		return pattern
	}
	end := strings.IndexByte(rest, '/')
	if end < 0 { // a star may reach into the path, where case matters
		end = strings.IndexByte(rest+"*", '*')
	}
	scheme = fold(scheme)
	if scheme == "hyperty-runtime" {
		scheme = "runtime"
	}
	return scheme + "://" + fold(rest[:end]) + strings.TrimSuffix(rest[end:], "/")
}
