package conservationtest

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

// TestMain lets the test binary stand in for `hyroute serve`, so that the node is a process that can be killed.
func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == "stages" {
		printStages()
		return
	}
	if len(os.Args) < 2 || os.Args[1] != "serve" {
		os.Exit(m.Run())
	}
	flags := map[string]string{}
	for i := 2; i+1 < len(os.Args); i += 2 {
		flags[os.Args[i]] = os.Args[i+1]
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var cluster *server.Cluster
	if members := flags["--cluster"]; members != "" {
		cluster = &server.Cluster{
			Members: strings.Split(members, ","), Listen: flags["--cluster-listen"], Secret: flags["--cluster-secret"],
		}
	}
	offloadEagerly(flags["--data"])
	s := must(server.Start(server.Config{
		Cluster: cluster, InMemory: flags["--data"] == "",
		Listen: flags["--listen"], STOMP: flags["--stomp"], MQTT: flags["--mqtt"], AMQP: flags["--amqp"],
		DataDir: flags["--data"], ConfigFile: flags["--config"], API: slices.Contains(os.Args, "--api"),
		Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
	}))
	fmt.Printf("The Message Node of localhost is at %s\nSTOMP is at %s\nMQTT is at %s\nAMQP is at %s\n",
		s.URL(), s.Addr(server.STOMP), s.Addr(server.MQTT), s.Addr(server.AMQP))
	<-ctx.Done()
	s.Close()
}

// A node has a data folder, and keeps its ports when it restarts.
type node struct {
	testbed.Node
	data   string // the parent of the data folder
	disk   int    // the size of the file system that data is, if it has its own
	ports  []string
	roomy  bool         // its budget is never short
	memory string       // limits.memory
	log    bytes.Buffer // may be read only after Kill
}

func newNode(t *testing.T, roomy bool) *node {
	n := &node{data: t.TempDir(), ports: ports.Reserve(t, 4), roomy: roomy}
	n.Log, n.Timeout = &n.log, testclient.Timeout
	t.Cleanup(n.Close)
	return n
}

const secret = "a-secret-that-only-these-tests-use"

// token gives a user all rights. Only a node on a small disk has logins.
func (n *node) token(user string) string {
	if n.disk == 0 {
		return ""
	}
	all := destinations.Right{Pattern: "#", Send: true, Consume: true, Manage: true, CreateAddress: true}
	t := auth.Token{User: user, Expires: time.Now().Add(time.Hour), Rights: []destinations.Right{all}}
	return must(t.Sign([]byte(secret)))
}

func (n *node) start(memory, settings string) error {
	n.memory = memory
	n.Files = map[string]string{"node.yaml": fmt.Sprintf("limits: {memory: %s}\naddressSettings:\n%s", memory, settings)}
	n.Args = []string{
		cmp.Or(*binary, must(os.Executable())), "serve", "--config", "node.yaml", "--data", filepath.Join(n.data, "data"),
		"--listen", n.ports[0], "--stomp", n.ports[1], "--mqtt", n.ports[2], "--amqp", n.ports[3],
	}
	if n.disk > 0 {
		n.Args = append(n.Args, "--api")
	}
	return n.Start()
}
