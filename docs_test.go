package hyroute_test

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// A link that leads nowhere tells a reader that nobody reads these pages.
func TestLinksLeadSomewhere(t *testing.T) {
	headingsOf := map[string][]string{}
	link := regexp.MustCompile(`\]\(([^)\s#]*)(?:#([^)\s]*))?\)`)
	for _, name := range files(t) {
		if path.Ext(name) != ".md" {
			continue
		}
		text := read(t, name)
		for _, m := range link.FindAllStringSubmatch(string(text), -1) {
			target, heading := path.Join(path.Dir(name), m[1]), m[2]
			if strings.Contains(m[1], "://") {
				continue
			}
			if m[1] == "" {
				target = name
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: nothing is at %s", name, m[1])
				continue
			}
			if heading != "" && headingsOf[target] == nil {
				headingsOf[target] = headings(t, target)
			}
			if heading != "" && !slices.Contains(headingsOf[target], heading) {
				t.Errorf("%s: %s has no heading #%s", name, target, heading)
			}
		}
	}
}

// A comment or message that cites a page or its heading must not outlive it.
func TestSourcesCiteWhatExists(t *testing.T) {
	lineBreak := regexp.MustCompile(`\n\s*(?://|\*) `)
	citation := regexp.MustCompile(`\b(docs/[a-z/-]+\.md)(?:#([a-z0-9-]+)|, "([A-Z][^"]*)"|, ([A-Z][a-z ]*)[).])?`)
	number := regexp.MustCompile(`^\d+-`)
	for _, name := range files(t) {
		if !isSource(name) {
			continue
		}
		text := lineBreak.ReplaceAllString(string(read(t, name)), " ")
		for _, m := range citation.FindAllStringSubmatch(text, -1) {
			page, cited := m[1], anchor(m[2]+m[3]+m[4])
			if _, err := os.Stat(page); err != nil {
				// The site's build makes this page from docs/README.md.
				if page != "docs/index.md" {
					t.Errorf("%s: nothing is at %s", name, page)
				}
				continue
			}
			isCited := func(heading string) bool { return heading == cited || number.ReplaceAllString(heading, "") == cited }
			if cited != "" && !slices.ContainsFunc(headings(t, page), isCited) {
				t.Errorf("%s: %s has no heading #%s", name, page, cited)
			}
		}
	}
}

// anchor is a heading as links name it.
func anchor(heading string) string {
	words := regexp.MustCompile(`[^\p{L}\p{N} -]`).ReplaceAllString(strings.ToLower(heading), "")
	return strings.ReplaceAll(words, " ", "-")
}

// headings are those of a page, as links name them.
func headings(t *testing.T, name string) (all []string) {
	t.Helper()
	text := read(t, name)
	for _, m := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(string(text), -1) {
		all = append(all, anchor(m[1]))
	}
	return all
}

// Who gets an error looks for its code.
func TestErrorsAreExplained(t *testing.T) {
	page := read(t, "docs/errors.md")
	for name, code := range map[string]string{"host/error.go": `Code = "([a-z-]+)"`, "web/src/base/hyroute-error.ts": `(?m)^  \| .*`} {
		text := read(t, name)
		found := 0
		for _, line := range regexp.MustCompile(code).FindAllString(string(text), -1) {
			for _, m := range regexp.MustCompile(`"([a-z-]+)"`).FindAllStringSubmatch(line, -1) {
				if found++; !strings.Contains(string(page), "`"+m[1]+"`") {
					t.Errorf("docs/errors.md does not explain %s (%s)", m[1], name)
				}
			}
		}
		if found < 20 {
			t.Errorf("%s: found %d codes", name, found)
		}
	}
}

// Nobody would find a page that no other names.
func TestIndexNamesEveryPage(t *testing.T) {
	index := string(read(t, "docs/README.md"))
	for _, name := range files(t) {
		page, inDocs := strings.CutPrefix(name, "docs/")
		if inDocs && path.Ext(page) == ".md" && page != "README.md" && !strings.Contains(index, "("+page+")") {
			t.Errorf("docs/README.md does not name %s", page)
		}
	}
}

// The manual stays short enough to read. These limits do not rise: remove a rare case, or move it to a doc comment.
func TestManualIsShort(t *testing.T) {
	limits := map[string]int{"docs": 45_000, "docs/internals": 48_000}
	words := map[string]int{}
	for _, name := range files(t) {
		if path.Ext(name) == ".md" {
			words[path.Dir(name)] += len(strings.Fields(string(read(t, name))))
		}
	}
	for folder, limit := range limits {
		if words[folder] == 0 || words[folder] > limit {
			t.Errorf("%s has %d words; the limit is %d", folder, words[folder], limit)
		}
	}
}

// The backend in the manual is the first program in Go that people copy.
func TestManualsBackendCompiles(t *testing.T) {
	tier.Integration(t)
	page := read(t, "docs/go.md")
	program := regexp.MustCompile("(?s)## A backend\n.*?```go\n(package main\n.*?)```").FindSubmatch(page)
	if program == nil {
		t.Fatal("docs/go.md has no backend")
	}
	file := filepath.Join(t.TempDir(), "main.go")
	if err := os.WriteFile(file, program[1], 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("go", "vet", file).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
