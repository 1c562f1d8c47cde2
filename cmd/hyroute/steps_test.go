package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestManualShowsEachRoutingStepWithACommand(t *testing.T) {
	page, err := os.ReadFile("../../docs/designs.md")
	check(t, err)
	find := func(pattern string) [][]string {
		return regexp.MustCompile(pattern).FindAllStringSubmatch(string(page), -1)
	}
	t.Chdir(t.TempDir())
	check(t, os.WriteFile("never.json", []byte(find("```json\n(.*)\n")[0][1]), 0o600))
	node, _ := serve(t)
	arguments := func(command string) []string { return append(strings.Fields(command), "--node", node) }
	for _, setup := range find(`(?m)^hyroute (listen .*)$`) {
		start(t, arguments(setup[1])...).line(t, "Listening")
	}
	rows := find("(?m)^\\| ([\\d-]+) \\|.*\\| `hyroute (explain .*)` \\|")
	if len(rows) != len(stepTexts) {
		t.Fatalf("%d rows have a command, want %d", len(rows), len(stepTexts))
	}
	for _, row := range rows {
		steps, command := row[1], row[2]
		code, out, problems := once("", arguments(command)...)
		isDirect := strings.Contains(out, "by the direct path")
		if code != 0 || !strings.Contains(out, "\n    "+steps+" ") || isDirect != strings.Contains(command, "--connect") {
			t.Errorf("steps %s: hyroute %s: %d %s%s", steps, command, code, out, problems)
		}
	}
}

func TestManualShowsEachAddressingRuleWithACommand(t *testing.T) {
	page, err := os.ReadFile("../../docs/designs.md")
	check(t, err)
	t.Chdir(t.TempDir())
	for _, file := range regexp.MustCompile("(?s)```yaml\n# (\\S+)\n(.*?)```").FindAllSubmatch(page, -1) {
		check(t, os.WriteFile(string(file[1]), file[2], 0o600))
	}
	rows := regexp.MustCompile("`hyroute (address .*)` \\| `(.*)` \\|").FindAllStringSubmatch(string(page), -1)
	const useCases, questions = 8, 4
	if len(rows) != useCases+questions {
		t.Fatalf("%d rows have a command, want %d", len(rows), useCases+questions)
	}
	for _, row := range rows {
		command, want := row[1], row[2]
		_, out, problems := once("", strings.Fields(command)...)
		first, _, _ := strings.Cut(out, "\n")
		isRefusal := out == "" && strings.Contains(problems, want+"(")
		if first != want && !isRefusal {
			t.Errorf("hyroute %s: %s%s, want %s", command, out, problems, want)
		}
	}
}
