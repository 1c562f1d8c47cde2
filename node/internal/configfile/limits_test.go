package configfile

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

func lines(count int, line func(n int) string) string {
	var text strings.Builder
	for n := range count {
		text.WriteString(line(n) + "\n")
	}
	return text.String()
}

// nestings writes a value of some depth in each way that YAML has.
var nestings = map[string]func(depth int) string{
	"brackets":   func(n int) string { return strings.Repeat("[", n) + "x" + strings.Repeat("]", n) },
	"braces":     func(n int) string { return strings.Repeat("{a: 1, b: ", n) + "x" + strings.Repeat("}", n) },
	"list items": func(n int) string { return strings.Repeat("- ", n) + "x" },
	"indentation": func(n int) string {
		return lines(min(n, 300), func(i int) string { return strings.Repeat(" ", i) + "a:" })
	},
	"aliases": func(n int) string {
		return "- &a0 x\n" + lines(n-1, func(i int) string { return fmt.Sprintf("- &a%d [*a%d]", i+1, i) })
	},
}

func TestNestingIsAcceptedUpToItsLimit(t *testing.T) {
	for name, nest := range nestings {
		if _, err := readTree([]byte(nest(maxDepth))); err != nil {
			t.Errorf("%s at the limit: %v", name, err)
		}
		if _, err := readTree([]byte(nest(maxDepth + 1))); !strings.Contains(fmt.Sprint(err), "32 levels") {
			t.Errorf("%s beyond the limit: %v", name, err)
		}
	}
	users := "rights: &r\n" + lines(20, func(int) string { return "- {pattern: orders.europe.#, send: true}" }) +
		"users:\n" +
		lines(2000, func(n int) string { return fmt.Sprintf("- name: u%d\n  rights: *r\n  keys:\n  - k", n) })
	if _, err := readTree([]byte(users)); err != nil {
		t.Errorf("many users with the same rights: %v", err)
	}
}

func TestARefusalTakesMemoryInProportionToTheFile(t *testing.T) {
	tier.Integration(t) // so that CI runs it without the race detector
	if info, _ := debug.ReadBuildInfo(); slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("the race detector empties the lexer's pools, which multiplies the allocations")
	}
	const n = 5000
	items := strings.Repeat("x, ", n)
	files := map[string]string{
		"open brackets":        strings.Repeat("[", n),
		"explicit keys":        strings.Repeat("? ", n) + "x",
		"keys in a row":        strings.Repeat("a: ", n) + "x",
		"tags":                 strings.Repeat("!!seq ", n) + "x",
		"anchors":              strings.Repeat("&a ", n) + "x",
		"a long key":           strings.Repeat("k", 4*n) + ": [" + items + "]",
		"a long key of a list": strings.Repeat("k", 4*n) + ":\n" + strings.Repeat("- x\n", n),
		"wide aliases":         "a: &a [" + items + "]\nb: [" + strings.Repeat("*a, ", n) + "]",
		"doubling aliases": "- &a0 x\n" +
			lines(30, func(i int) string { return fmt.Sprintf("- &a%d [*a%d, *a%[2]d]", i+1, i) }),
		"merges": "- &a0 {k: x}\n" +
			lines(n, func(i int) string { return fmt.Sprintf("- &a%d {<<: *a%d, k%[2]d: x}", i+1, i) }),
	}
	for name, nest := range nestings {
		files[name] = nest(n)
	}
	for name, text := range files {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := readTree([]byte(text))
		runtime.ReadMemStats(&after)
		allocated := after.TotalAlloc - before.TotalAlloc
		if !strings.Contains(fmt.Sprint(err), "more than") || allocated > 1<<20+1500*uint64(len(text)) {
			t.Errorf("%s: %d bytes took %d: %v", name, len(text), allocated, err)
		}
	}
}
