package main

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/node/auth"
)

func TestEscapePrintsWhatGoReturns(t *testing.T) {
	random, characters := rand.New(rand.NewPCG(1, 2)), []rune(`aé/\|:*#=.+>$- `)
	for range 200 {
		var id string
		for range 1 + random.IntN(4) {
			id += string(characters[random.IntN(len(characters))])
		}
		_, pattern, _ := once("", "escape", "--", id)
		_, name, _ := once("", "escape", "--name", "--", id)
		if pattern != auth.EscapePattern(id)+"\n" || name != auth.EscapeName(id)+"\n" {
			t.Fatalf("%q gives the pattern %q and the name %q", id, pattern, name)
		}
	}
	for _, args := range [][]string{{"escape"}, {"escape", ""}} {
		if code, _, _ := once("", args...); code != exitUsage {
			t.Errorf("%q exits with %d", args, code)
		}
	}
}

func TestTokenWarnsOfARightThatMatchesNoUser(t *testing.T) {
	config := tempFile(t, "node.yaml", "auth: {jwt: {secret: "+strings.Repeat("secret", 6)+"}}")
	code, out, problems := once("", "token", "--config", config, "--user", "shop", "--send", "$users.acme.*")
	if code != 0 || strings.Count(out, "\n") != 1 || !strings.Contains(problems, "warning: the pattern $users.acme.*") {
		t.Errorf("got %d, %q and %q", code, out, problems)
	}
}
