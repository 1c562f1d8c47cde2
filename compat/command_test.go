package compat

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
)

var (
	commandLine = regexp.MustCompile(`(?m)^  ([a-z-]+) +[A-Z]`)
	flagLine    = regexp.MustCompile(`(?m)^  (-\w, |    )(--[\w-]+)( [^\s\[]+)?(\[=\S+\])?  .*?(\(default ["\d]\S*\))?$`)
)

// flagsOf lists what scripts can rely on: each flag's name, shorthand, whether it takes a value, and its defaults.
func flagsOf(t *testing.T, build testbed.Build, command string) (facts []string) {
	help := run(t, build.Root, build.Path("bin/hyroute"), strings.Fields(command+" --help")...)
	for _, m := range flagLine.FindAllStringSubmatch(help, -1) {
		facts = append(facts, fmt.Sprintf("%s (takes a value: %t)", m[2], m[3] != ""))
		for _, detail := range []string{strings.Trim(m[1], " ,"), m[4], m[5]} {
			if detail != "" {
				facts = append(facts, m[2]+" "+detail)
			}
		}
	}
	if len(facts) == 0 {
		t.Fatalf("no flags found in:\n%s", help)
	}
	return facts
}

func TestFlags(t *testing.T) {
	release, current := startWithRelease(t)
	commands := []string{""}
	for i := 0; i < len(commands); i++ {
		help := run(t, release.Root, release.Path("bin/hyroute"), strings.Fields(commands[i]+" --help")...)
		if _, list, ok := strings.Cut(help, "Commands:"); ok {
			help = list
		} else if i > 0 {
			help = ""
		}
		for _, m := range commandLine.FindAllStringSubmatch(help, -1) {
			commands = append(commands, commands[i]+" "+m[1])
		}
		expectKept(t, "hyroute"+commands[i], flagsOf(t, release, commands[i]), flagsOf(t, current, commands[i]))
	}
	if !slices.Contains(commands, " serve") {
		t.Errorf("found only the commands %q", commands)
	}
}

// changedDefault has an upgrade step in the changelog.
const changedDefault = `--encryption (default "prefer")`

func expectKept(t *testing.T, what string, released, current []string) {
	t.Helper()
	missing := slices.DeleteFunc(released, func(fact string) bool {
		return slices.Contains(current, fact) || fact == changedDefault
	})
	if len(missing) > 0 {
		t.Errorf("%s lost %q; it has %q", what, missing, current)
	}
}

// TestOutput runs the same commands with both builds. Fields and lines may be added, but not changed or removed.
func TestOutput(t *testing.T) {
	release, current := startWithRelease(t)
	key := filepath.Join(t.TempDir(), "key.pem") // the release creates it; the same runtime URL shows that it loads
	released, now := transcript(t, release, key), transcript(t, current, key)
	for command := range released {
		expectKept(t, command, released[command], now[command])
	}
}

func transcript(t *testing.T, build testbed.Build, key string) map[string][]string {
	serve := build.StartNode(t, "--stomp", testbed.AnyPort, "--mqtt", testbed.AnyPort)
	node, facts := serve.URL(), map[string][]string{}
	start := func(args ...string) (nextLine func() string) {
		command := build.Hyroute(args...)
		output, write, err := os.Pipe()
		check(t, err)
		defer write.Close()
		if command.Stdout = write; !slices.Contains(args, "--json") {
			command.Stderr = write
		}
		check(t, command.Start())
		t.Cleanup(func() {
			command.Process.Kill()
			command.Wait()
			output.Close() // or the garbage collector would close it early, and the command would die of a broken pipe
		})
		lines := bufio.NewReader(output)
		return func() string {
			output.SetReadDeadline(time.Now().Add(testbed.Timeout))
			line, err := lines.ReadString('\n')
			check(t, err)
			return line
		}
	}
	for line := range strings.Lines(serve.Output()) {
		if strings.Contains(line, " is at ") {
			facts["serve"] = append(facts["serve"], regexp.MustCompile(`:\d+`).ReplaceAllString(line, ":PORT"))
		}
	}
	facts["listen"] = []string{start("listen", "--node", node, "--name", "plain", "--relay-only")()}
	listener := start("listen", "--node", node, "--name", "alice", "--key", key, "--json", "--echo", "--relay-only")
	facts["listen --json"] = jsonFacts(t, listener())
	for _, line := range []string{
		"send hyperty://localhost/alice hello --request --from bob --relay-only",
		"send hyperty://localhost/plain hello --relay-only",
		"send hyperty://localhost/plain --count 3 --relay-only",
		"send hyperty://localhost/nobody hello --timeout 3s --relay-only",
		"send",
		"explain hyperty://localhost/alice",
	} {
		command := build.Hyroute(append(strings.Fields(line), "--json", "--node", node)...)
		if strings.Contains(line, "bob") { // the listener prints the sender's fingerprint
			command.Args = append(command.Args, "--key", key+".bob")
		}
		output, _ := command.Output() // the exit status is compared
		facts[line] = append(jsonFacts(t, string(output)), command.ProcessState.String())
	}
	for facts["a message"] == nil {
		if line := listener(); strings.Contains(line, `"message"`) {
			facts["a message"] = jsonFacts(t, line)
		}
	}
	return facts
}

// varying fields hold times or prose, so only their types are compared.
var varying = regexp.MustCompile(`\.(ms|medianMs|maxMs|at|error|text)$`)

// jsonFacts flattens JSON values to "path=value" strings.
func jsonFacts(t *testing.T, text string) (facts []string) {
	var walk func(path string, value any)
	walk = func(path string, value any) {
		if object, ok := value.(map[string]any); ok {
			for key, field := range object {
				walk(path+"."+key, field)
			}
		} else if varying.MatchString(path) {
			facts = append(facts, fmt.Sprintf("%s is a %T", path, value))
		} else {
			facts = append(facts, fmt.Sprintf("%s=%#v", path, value))
		}
	}
	for values := json.NewDecoder(strings.NewReader(text)); values.More(); {
		var value any
		check(t, values.Decode(&value))
		walk("", value)
	}
	return facts
}
