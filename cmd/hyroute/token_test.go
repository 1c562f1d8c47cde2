package main

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/testcerts"
)

func TestTokenFlags(t *testing.T) {
	text := "auth: {jwt: {secret: " + strings.Repeat("secret", 6) + ", claims: {user: email, names: off}}}"
	config := tempFile(t, "node.yaml", text)
	for flags, want := range map[string]string{
		"--claim org=a --claim org=b=c --claim role=x": `"org":["a","b=c"],"role":"x"`,
		"--ttl 1m":           `"email":"alice"`,
		"--observe-room a.*": `{"pattern":"rooms.a.*","type":"multicast","observe":true}`,
		"--manage-room a":    `{"pattern":"rooms.a","type":"multicast","manage":true}`,
		"--manage-room a/b":  `--manage-room "a/b"`,
		`--room a\/b`:        `{"pattern":"rooms.a\\/b",`,
		"--room a/b":         `write a\/b`,
		"--claim org":        "expected name=value",
		"--claim exp=1":      "sets exp itself",
		"--name bob":         "switches them off",
	} {
		code, out, got := once("",
			append([]string{"token", "--config", config, "--user", "alice"}, strings.Fields(flags)...)...)
		if code == 0 {
			claims, _ := base64.RawURLEncoding.DecodeString(strings.Split(out, ".")[1])
			got = string(claims)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", flags, got, want)
		}
	}
}

func TestTokenWarnsOfListsAndBrokenBlocks(t *testing.T) {
	signer := testcerts.Issue("signer", nil, testcerts.Far)
	key := tempFile(t, "key.pem", signer.Private+signer.Public[:50])
	code, _, problems := once("", "token", "--key", key, "--user", "alice", "--send", "a,b", "--claim", "groups=c,d")
	for _, want := range []string{"key.pem: line 4: the block is cut off", `"a,b" is one item`, `"c,d" is one item`} {
		if code != 0 || !strings.Contains(problems, want) {
			t.Errorf("got %d and %s, want %s", code, problems, want)
		}
	}
}
