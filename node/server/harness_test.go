package server

import (
	"io"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/hyroute/hyroute/internal/logbuffer"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/node/internal/federation"
)

const (
	anyPort    = "127.0.0.1:0"
	secret     = "a-secret-of-thirty-two-bytes-or-more"
	withTokens = "auth: {jwt: {secret: " + secret + "}}\n"
	withGuests = "auth: {anonymous: true, publicNames: [guest-*], jwt: {secret: " + secret + "}}\n"

	// briefClusterTimeout is for tests that wait for a lease to be renewed or to expire, so it is not scaled.
	briefClusterTimeout = 5 * time.Second
)

type fields = map[string]any

// A testNode is a Server with every TCP listener on loopback.
type testNode struct {
	*Server
	t   *testing.T
	log nodeLog
}

// A nodeLog collects a node's log.
type nodeLog struct {
	waiting logbuffer.Buffer
	written testbed.Buffer
}

// String returns every line that the node has logged so far.
func (l *nodeLog) String() string {
	l.waiting.Flush(time.Minute)
	return l.written.String()
}

func must[T any](value T, err error) T { return testclient.Must(value, err) }

var check = testbed.Check

func contains(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("got %q, want it to contain %q", got, want)
	}
}

var eventually = testbed.Eventually

func configFile(t *testing.T, yaml string) string {
	file := filepath.Join(t.TempDir(), "node.yaml")
	check(t, os.WriteFile(file, []byte(yaml), 0o600))
	return file
}

func start(t *testing.T, yaml string, changes ...func(*Config)) *testNode {
	t.Helper()
	n := &testNode{t: t}
	c := Config{
		Listen: anyPort, STOMP: anyPort, MQTT: anyPort, AMQP: anyPort, Metrics: anyPort, ConfigFile: configFile(t, yaml),
		Logger: n.log.waiting.Logger(slog.New(slog.NewTextHandler(&n.log.written, nil))),
	}
	for _, change := range changes {
		change(&c)
	}
	var err error
	n.Server, err = Start(orInMemory(c))
	check(t, err)
	t.Cleanup(n.Close)
	return n
}

// orInMemory makes the choice for a test that names no storage.
func orInMemory(c Config) Config {
	c.InMemory = !c.durable() && c.Cluster == nil
	return c
}

func (n *testNode) broker() *federation.Broker { return n.owner.current.Load().broker }

func (n *testNode) reload(yaml string) error {
	check(n.t, os.WriteFile(n.config.ConfigFile, []byte(yaml), 0o600))
	return n.Reload()
}

// awaitLog waits for a line that another goroutine writes.
func (n *testNode) awaitLog(text string) {
	n.t.Helper()
	eventually(n.t, "the log has "+text, func() bool { return strings.Contains(n.log.String(), text) })
}

// get returns the status and the body.
func (n *testNode) get(listener, path string) string {
	response := must(http.Get("http://" + n.Addr(listener).String() + path))
	defer response.Body.Close()
	return response.Status + "\n" + string(must(io.ReadAll(response.Body)))
}

func claimsOf(user string, more fields) jwt.MapClaims {
	c := jwt.MapClaims{
		"sub": user, "exp": time.Now().Add(time.Hour).Unix(),
		"rights": []fields{{"pattern": "jobs.#", "send": true, "consume": true, "createAddress": true}},
	}
	maps.Copy(c, more)
	return c
}

func token(user string, more fields) string {
	return must(jwt.NewWithClaims(jwt.SigningMethodHS256, claimsOf(user, more)).SignedString([]byte(secret)))
}
