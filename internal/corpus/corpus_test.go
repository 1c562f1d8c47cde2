package corpus

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/wasmtest"
)

const folder = "../../scenarios/corpus"

func load(t *testing.T) []*Scenario {
	t.Helper()
	all, err := Load(folder)
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 30 {
		t.Fatalf("only %d scenarios", len(all))
	}
	return all
}

func TestNative(t *testing.T) {
	for _, s := range load(t) {
		if err := s.Play(Native()); err != nil {
			t.Error(err)
		}
	}
}

func TestWazero(t *testing.T) {
	tier.Integration(t)
	make := Wazero(wasmtest.Module(t))
	for _, s := range load(t) {
		if err := s.Play(make); err != nil {
			t.Error(err)
		}
	}
}

func TestFilesAreFormatted(t *testing.T) {
	for _, s := range load(t) {
		text, err := os.ReadFile(filepath.Join(folder, s.Name+".txt"))
		if err != nil {
			t.Fatal(err)
		}
		if string(text) != s.Format() {
			t.Errorf("%s is not as the native runner writes it: -update, then read the difference", s.Name)
		}
	}
}

// rows are the cases of a routing decision. Some scenario must name each.
var rows = map[string]string{
	"1":  "the sender is checked",
	"2":  "the runtime has no WebRTC",
	"3":  "a back-end address",
	"4":  "the runtime's own URL, or signalling",
	"5":  "the address has a live direct connection",
	"6a": "the registry entry may be cached",
	"6b": "a peer, not the registry, says where an address is",
	"6c": "the recipient is a runtime URL",
	"6d": "the recipient is unknown, and a direct connection is wanted",
	"6e": "the recipient is unknown, and none is wanted",
	"7":  "the registry answers",
	"8":  "the recipient's runtime has a connection",
	"9":  "that connection is live",
	"10": "it is being set up",
	"11": "it was lost",
	"12": "it has failed",
	"13": "there is none, so the policy decides",
	"14": "a connection is set up",
	"15": "a node's connection is needed",
}

func TestEveryStepAndRowIsNamed(t *testing.T) {
	steps, named := map[string]bool{}, map[string]bool{}
	for _, s := range load(t) {
		for _, n := range s.Steps {
			steps[n] = true
			if !slices.Contains(taken(s), n) {
				t.Errorf("%s names step %s, which no decision in it went through", s.Name, n)
			}
		}
		for _, r := range s.Rows {
			named[r] = true
			if rows[r] == "" {
				t.Errorf("%s names row %s, which the table does not have", s.Name, r)
			}
		}
	}
	for i := 1; i <= 25; i++ {
		if !steps[fmt.Sprint(i)] {
			t.Errorf("no scenario names step %d", i)
		}
	}
	for r, meaning := range rows {
		if !named[r] {
			t.Errorf("no scenario names row %s: %s", r, meaning)
		}
	}
}

// TestStepsAreShown looks whether the page that says where each step is done leads to scenarios that name it.
func TestStepsAreShown(t *testing.T) {
	text, err := os.ReadFile("../../docs/designs.md")
	if err != nil {
		t.Fatal(err)
	}
	named := map[string][]string{}
	for _, s := range load(t) {
		named[s.Name] = s.Steps
	}
	next := 1
	for _, row := range regexp.MustCompile(`(?m)^\| (\d+)(?:-(\d+))? \|.*\(\.\./scenarios/corpus/(.*)\.txt\) \|$`).FindAllStringSubmatch(string(text), -1) {
		first, last := row[1], cmp.Or(row[2], row[1])
		if first != fmt.Sprint(next) {
			t.Errorf("the row after step %d begins with %s", next-1, first)
		}
		for ; fmt.Sprint(next-1) != last && next <= 25; next++ {
			if !slices.Contains(named[row[3]], fmt.Sprint(next)) {
				t.Errorf("%s does not name step %d", row[3], next)
			}
		}
	}
	if next != 26 {
		t.Errorf("the steps from %d on are not shown", next)
	}
}

// taken are the steps that the decisions in a scenario went through, as its expected output records them.
func taken(s *Scenario) []string {
	var all []string
	for _, b := range s.Blocks {
		for _, l := range b.Output {
			verb, _, _ := strings.Cut(l, " ")
			if _, steps, ok := strings.Cut(l, " steps="); ok && (verb == "routed" || verb == "explained") {
				all = append(all, strings.Split(steps, ",")...)
			}
		}
	}
	return all
}

func TestSecondOpenStartsANewCore(t *testing.T) {
	const block = "\nopen runtime=runtime://%s/r wall=1 seed=0123456789abcdef\n----\ndeploy-node-stub stub=1 domain=%[1]s\n"
	s, err := Parse("trace", "# A trace.\n"+fmt.Sprintf(block, "a.example")+fmt.Sprintf(block, "b.example"))
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Play(Native()); err != nil {
		t.Error(err)
	}
}

func TestBadFilesAreRefused(t *testing.T) {
	const good = "# A sentence.\n\nopen\n----\n"
	tests := []struct{ name, text, want string }{
		{"empty", "", "first block"},
		{"no open", "# A sentence.\n\nat now=1\n----\n", "first block"},
		{"unknown block", good + "\nclose\n----\n", "begins with at"},
		{"nothing saved", good + "\nrestore\n----\n", "nothing was saved"},
		{"save with more", good + "\nsave\nat now=1\n----\n", "stands alone"},
		{"no divider", "# A sentence.\n\nopen\n", "no ----"},
		{"two dividers", good + "\nat now=1\n----\n----\n", "second ----"},
		{"no input", good + "\n----\nwake\n", "without input"},
		{"late comment", good + "\nat now=1\n# Why?\n----\n", "in front of its block"},
		{"comment alone", good + "\n# Why?\n", "comment without a block"},
		{"no sentence", "open\n----\n", "sentence"},
		{"bad range", "# A sentence.\n# steps: 3-1\n\nopen\n----\n", "neither a number nor a range"},
	}
	if _, err := Parse("good", good); err != nil {
		t.Error(err)
	}
	for _, test := range tests {
		if _, err := Parse(test.name, test.text); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want %q", test.name, err, test.want)
		}
	}
}

// TestPlaySeesADifference: a runner that finds nothing would find nothing.
func TestPlaySeesADifference(t *testing.T) {
	for _, s := range load(t)[:3] {
		if len(s.Blocks[0].Output) == 0 {
			t.Fatalf("%s: a start without effects", s.Name)
		}
		s.Blocks[0].Output[0] += "0"
		if err := s.Play(Native()); err == nil {
			t.Errorf("%s: a changed line was not seen", s.Name)
		}
		s.Blocks[0].Output = s.Blocks[0].Output[1:]
		if err := s.Play(Native()); err == nil {
			t.Errorf("%s: a missing line was not seen", s.Name)
		}
	}
}
