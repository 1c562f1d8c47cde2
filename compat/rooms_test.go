package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const jwtConfig = "auth: {jwt: {secret: a secret that only these tests use}}\n"

func configFile(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "node.yaml")
	check(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

// TestRooms mixes versions in rooms and streams, with tokens that the release signed.
func TestRooms(t *testing.T) {
	release, current := startWithRelease(t)
	config := configFile(t, jwtConfig)
	token := func(user string) string {
		return strings.TrimSpace(run(t, release.Root, release.Path("bin/hyroute"),
			"token", "--config", config, "--user", user, "--send", "#", "--consume", "#"))
	}
	n := current.StartNode(t, "--config", config)
	run(t, current.Root, "node", "compat/rooms.mjs", release.Path("web/dist"), n.URL(), token("alice"), token("bob"))
}

// TestSecretRooms mixes versions in a room with a secret and in its log.
func TestSecretRooms(t *testing.T) {
	release, current := startWithRelease(t)
	config := configFile(t, "roomLogs: [{match: '#', maxBytes: 64KiB}]\n")
	n := current.StartNode(t, "--config", config)
	run(t, current.Root, "node", "compat/secret-rooms.mjs", release.Path("web/dist"), n.URL())
}

// TestUnorderedValues sends them to a released member.
func TestUnorderedValues(t *testing.T) {
	release, current := startWithRelease(t)
	run(t, current.Root, "node", "compat/unordered.mjs", release.Path("web/dist"), current.StartNode(t).URL())
}

// TestRoomRights has released members meet read-only and removed ones.
func TestRoomRights(t *testing.T) {
	release, current := startWithRelease(t)
	run(t, current.Root, "node", "compat/room-rights.mjs", release.Root)
}

// TestDocuments is the short form of the model in which released and current Yjs providers share documents.
func TestDocuments(t *testing.T) {
	release, current := startWithRelease(t)
	run(t, current.Root, "node", "web/test/documents/run.mjs", "--only", "crowds", "8", "--release", release.Root)
}

// TestMatch is the short form of the model of a match, beside which released members get HTTP broadcasts.
func TestMatch(t *testing.T) {
	release, current := builds(t) // alone: players with a timeout cannot even join while they get no processor time
	run(t, current.Root, "node", "web/test/match/run.mjs", release.Root)
}

// TestHTTPAPI has released receivers see the verified user of a call.
func TestHTTPAPI(t *testing.T) {
	release, current := startWithRelease(t)
	config := configFile(t, jwtConfig)
	token := run(t, current.Root, current.Path("bin/hyroute"),
		"token", "--config", config, "--user", "backend", "--room", "#", "--manage-room", "#")
	n := current.StartNode(t, "--config", config, "--api")
	run(t, current.Root, "node", "compat/http-api.mjs", n.URL(), strings.TrimSpace(token), release.Root, current.Root)
}
