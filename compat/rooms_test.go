package compat

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
)

const jwtConfig = "auth: {jwt: {secret: a secret that only these tests use}}\n"

// TestRooms mixes versions in rooms and streams, on both nodes, with tokens that the release signed.
func TestRooms(t *testing.T) { sampleReleases(t, second, testRooms) }

func testRooms(t *testing.T, release, current testbed.Build) {
	config := filepath.Join(t.TempDir(), "node.yaml")
	check(t, os.WriteFile(config, []byte(jwtConfig), 0o600))
	token := func(user string) string {
		return strings.TrimSpace(run(t, release.Root, release.Path("bin/hyroute"),
			"token", "--config", config, "--user", user, "--send", "#", "--consume", "#"))
	}
	for _, build := range []testbed.Build{release, current} {
		n := build.StartNode(t, "--config", config)
		run(t, current.Root, "node", "compat/rooms.mjs", release.Path("web/dist"), release.Name, n.URL(),
			token("alice"), token("bob"))
	}
}

// TestSecretRooms mixes versions in a room with a secret and in its log, on both nodes.
func TestSecretRooms(t *testing.T) {
	sampleReleases(t, "0.3.0", func(t *testing.T, release, current testbed.Build) {
		config := filepath.Join(t.TempDir(), "node.yaml")
		check(t, os.WriteFile(config, []byte("roomLogs: [{match: '#', maxBytes: 64KiB}]\n"), 0o600))
		for _, build := range []testbed.Build{release, current} {
			n := build.StartNode(t, "--config", config)
			run(t, current.Root, "node", "compat/secret-rooms.mjs", release.Path("web/dist"), n.URL())
		}
	})
}

// TestUnorderedValues sends them to a released member, on both nodes.
func TestUnorderedValues(t *testing.T) {
	sampleReleases(t, "0.3.0", func(t *testing.T, release, current testbed.Build) {
		for kind, build := range map[string]testbed.Build{"released": release, "current": current} {
			url := build.StartNode(t).URL()
			run(t, current.Root, "node", "compat/unordered.mjs", release.Path("web/dist"), url, kind, release.Name)
		}
	})
}

// TestHistory pages and erases in logs that a release has stored, beside that release's reader.
func TestHistory(t *testing.T) {
	eachRelease(t, "0.3.0", func(t *testing.T, release, current testbed.Build) {
		dir := t.TempDir()
		for i, build := range []testbed.Build{release, current} {
			n := build.StartNode(t, "--data", dir, "--room-grace", "500ms")
			step := []string{"write", "check"}[i]
			run(t, current.Root, "node", "compat/history.mjs", release.Path("web/dist"), n.URL(), step)
			check(t, n.Stop(syscall.SIGTERM, time.Minute))
		}
	})
}

// TestRoomRights has released members meet read-only and removed ones.
func TestRoomRights(t *testing.T) {
	sampleReleases(t, second, func(t *testing.T, release, current testbed.Build) {
		run(t, current.Root, "node", "compat/room-rights.mjs", release.Root, release.Name)
	})
}

// TestDocuments is the short form of the model in which Yjs providers of all releases share documents.
func TestDocuments(t *testing.T) {
	start(t)
	args := []string{"web/test/documents/run.mjs", "--only", "crowds", "8"}
	for _, release := range releases {
		if release.Name != first {
			args = append(args, "--release", release.Name+"="+release.Root)
		}
	}
	run(t, testbed.Current().Root, "node", args...)
}

// TestMatch is the short form of the model of a match, beside which members of all releases get HTTP broadcasts.
func TestMatch(t *testing.T) {
	startAlone(t) // players with a timeout cannot even join while they get no processor time
	args := []string{"web/test/match/run.mjs"}
	for _, release := range releases[1:] {
		args = append(args, release.Name+"="+release.Root)
	}
	run(t, testbed.Current().Root, "node", args...)
}

// TestHTTPAPI has released receivers see the verified user of a call.
func TestHTTPAPI(t *testing.T) {
	eachRelease(t, second, func(t *testing.T, release, current testbed.Build) {
		config := filepath.Join(t.TempDir(), "node.yaml")
		check(t, os.WriteFile(config, []byte(jwtConfig), 0o600))
		token := run(t, current.Root, current.Path("bin/hyroute"),
			"token", "--config", config, "--user", "backend", "--room", "#", "--manage-room", "#")
		n := current.StartNode(t, "--config", config, "--api")
		run(t, current.Root, "node", "compat/http-api.mjs", n.URL(), strings.TrimSpace(token), release.Root, current.Root)
	})
}
