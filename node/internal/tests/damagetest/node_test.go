package damagetest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// eventually pauses between tries, because each costs the nodes a request.
func eventually(t *testing.T, what string, met func() bool) {
	t.Helper()
	testbed.Eventually(t, what, func() bool {
		if met() {
			return true
		}
		time.Sleep(50 * time.Millisecond)
		return false
	})
}

// A node is a `hyroute serve` process with a data folder. Its small memory budget makes it offload logs.
type node struct {
	testbed.Node
	t                    *testing.T
	data                 string
	http, stomp, metrics string
	history              strings.Builder // the output of its earlier runs
}

func newNode(t *testing.T, flags ...string) *node {
	reserved := ports.Reserve(t, 3)
	n := &node{t: t, data: filepath.Join(t.TempDir(), "data"), http: reserved[0], stomp: reserved[1], metrics: reserved[2]}
	n.Timeout = timeouts.Long
	n.Files = map[string]string{"node.yaml": "limits: {memory: 2MiB}"}
	n.Args = append([]string{
		cmp.Or(*binary, testbed.Current().Path("bin/hyroute")), "serve", "--no-web", "--api", "--config", "node.yaml",
		"--data", n.data, "--listen", n.http, "--stomp", n.stomp, "--metrics", n.metrics,
	}, flags...)
	t.Cleanup(func() {
		n.stop(true)
		if t.Failed() {
			output := n.history.String()
			t.Logf("the output of %s ends with:\n%s", n.data, output[max(0, len(output)-6000):])
		}
		n.Close()
	})
	return n
}

func newCluster(t *testing.T) []*node {
	members := newMembers(t)
	startAll(members...)
	return members
}

func newMembers(t *testing.T) (members []*node) {
	var processes []*testbed.Node
	for i := range 3 {
		n := newNode(t, "--cluster-member", fmt.Sprint("member", i))
		members = append(members, n)
		processes = append(processes, &n.Node)
	}
	testbed.FormCluster(t, processes...)
	return members
}

func startAll(nodes ...*node) {
	for _, n := range nodes {
		testbed.Check(n.t, n.Launch(n.t.Context()))
	}
	for _, n := range nodes {
		testbed.Check(n.t, n.AwaitReady(n.t.Context()))
	}
}

func (n *node) stop(kill bool) {
	if n.PID() == 0 {
		return
	}
	if kill {
		n.Kill()
	} else if err := n.Stop(syscall.SIGTERM, timeouts.Long); err != nil {
		n.t.Error(err)
	}
	fmt.Fprintf(&n.history, "%s-- stopped; killed: %v\n", n.Output(), kill)
}

// fetches returns how often a running member has replaced its copy, in all its runs.
func (n *node) fetches() int {
	return strings.Count(n.history.String()+n.Output(), "this member fetches its copy")
}

func (n *node) lastLine() string {
	output := strings.TrimSpace(n.Output())
	return output[strings.LastIndexByte(output, '\n')+1:]
}

var client = http.Client{Timeout: 15 * time.Second}

// An answer is the response of the HTTP API, with status 0 if there was none.
type answer struct {
	status int
	Reason string
	Items  []struct{ Text string }
	More   bool
}

// call repeats a request while the node is unavailable. The key keeps a repeat from being stored twice.
func (n *node) call(method, path, text, key string) (a answer) {
	n.t.Helper()
	eventually(n.t, method+" "+path+" is answered", func() bool {
		request, err := http.NewRequest(method, "http://"+n.http+"/api/v1/"+path, strings.NewReader(text))
		testbed.Check(n.t, err)
		request.Header.Set("Content-Type", "text/plain")
		if key != "" {
			request.Header.Set("Idempotency-Key", key)
		}
		response, err := client.Do(request)
		if err != nil {
			return false
		}
		defer response.Body.Close()
		a = answer{status: response.StatusCode}
		if json.NewDecoder(response.Body).Decode(&a) != nil {
			return false
		}
		return a.status < 500 && a.status != http.StatusConflict && a.status != http.StatusTooManyRequests ||
			a.Reason == "log-damaged"
	})
	return a
}

// metric returns -1 for a metric that the node does not have.
func (n *node) metric(name string) float64 {
	response, err := client.Get("http://" + n.metrics + "/metrics")
	if err != nil {
		return -1
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	match := regexp.MustCompile(`(?m)^hyroute_` + name + ` (\S+)$`).FindSubmatch(text)
	if match == nil {
		return -1
	}
	value, _ := strconv.ParseFloat(string(match[1]), 64)
	return value
}

func (n *node) ready() bool { return n.answers("/readyz") }

func (n *node) listens() bool { return n.answers("/healthz") }

func (n *node) answers(path string) bool {
	response, err := client.Get("http://" + n.http + path)
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// blockFiles returns the files that hold the messages of the node's streams.
func (n *node) blockFiles(stream string) []string {
	paths, err := filepath.Glob(filepath.Join(n.data, "jetstream", "$G", "streams", stream, "msgs", "*.blk"))
	testbed.Check(n.t, err)
	return paths
}

// storedEntries returns the entries that stand whole in the files of those streams.
func (n *node) storedEntries(streams string) map[string]bool {
	entries := map[string]bool{}
	for _, path := range n.blockFiles(streams) {
		content, _ := os.ReadFile(path) // a running node may have removed it
		for _, rest := range bytes.Split(content, []byte(entryStart))[1:] {
			label, _, _ := bytes.Cut(rest, []byte(labelEnd))
			if len(label) < 40 && bytes.HasPrefix(rest, []byte(entryText(string(label))[len(entryStart):])) {
				entries[string(label)] = true
			}
		}
	}
	return entries
}
