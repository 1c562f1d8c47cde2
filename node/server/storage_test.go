package server

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

func withData(dir string) func(*Config) { return func(c *Config) { c.DataDir = dir } }

// enqueue sends to the queue jobs and waits for the receipts.
func (n *testNode) enqueue(bodies ...string) {
	n.t.Helper()
	c := n.login("stomp", "token", token("alice", nil))
	defer c.conn.Close()
	for _, body := range bodies {
		fmt.Fprintf(c.conn, "SEND\ndestination:/queue/jobs\nreceipt:1\n\n%s\x00", body)
		contains(n.t, c.next(), "RECEIPT")
	}
}

// expectQueued reads from the queue jobs, and acknowledges nothing.
func (n *testNode) expectQueued(bodies ...string) {
	n.t.Helper()
	c := n.login("stomp/ws", "token", token("alice", nil))
	defer c.conn.Close()
	fmt.Fprint(c.conn, "SUBSCRIBE\nid:1\nack:client\ndestination:/queue/jobs\n\n\x00")
	for _, body := range bodies {
		contains(n.t, c.next(), "\n\n"+body+"\x00")
	}
}

// copyFolder is what docs/durability.md calls a backup, and a restore.
func copyFolder(t *testing.T, from string) string {
	to := t.TempDir()
	check(t, os.CopyFS(to, os.DirFS(from)))
	return to
}

func refusal(c Config) string {
	s, err := Start(c)
	if err != nil {
		return err.Error()
	}
	s.Close()
	return "the node started"
}

func TestStartDemandsAChoiceOfStorage(t *testing.T) {
	contains(t, refusal(Config{}), "set DataDir or NATS")
}

func TestRestartAndRestoreKeepMessagesAndKey(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "not there", "yet")
	first := start(t, "", withData(dir))
	first.enqueue("a", "b")
	contains(t, refusal(Config{DataDir: dir}), "locked by another running node")
	must(Check(Config{DataDir: dir}))
	first.Close()
	contains(t, refusal(Config{DataDir: filepath.Join(dir, "jetstream")}), "use the folder that has hyroute.json")
	backup := copyFolder(t, dir)

	second := start(t, "", withData(dir))
	second.enqueue("after the backup")
	second.expectQueued("a", "b", "after the backup")
	restored := start(t, "", withData(backup))
	restored.enqueue("c")
	restored.expectQueued("a", "b", "c")
	if id := first.PeerID(); id == "" || second.PeerID() != id || restored.PeerID() != id {
		t.Errorf("the key was %q, then %q and %q", id, second.PeerID(), restored.PeerID())
	}
	contains(t, first.log.String(), "new, empty data folder")
	if strings.Contains(second.log.String(), "new, empty data folder") {
		t.Errorf("a used folder was reported as new:\n%s", &second.log)
	}
	if strings.Contains(first.log.String(), "dropped") {
		t.Errorf("stored messages were reported as dropped:\n%s", &first.log)
	}
}

func TestUnusableFolderStopsEveryStart(t *testing.T) {
	original := t.TempDir()
	n := start(t, "", withData(original))
	n.enqueue("first", "second", "third")
	n.Close()
	edit := func(change func(string) string) func(string) error {
		return func(path string) error { return os.WriteFile(path, []byte(change(string(must(os.ReadFile(path))))), 0) }
	}
	replace := func(old, with string) func(string) error {
		return edit(func(s string) string { return strings.Replace(s, old, with, 1) })
	}
	unchecked := func(old, with string) func(string) error { // as releases before 0.5.0 wrote it
		return edit(func(s string) string { return strings.NewReplacer(old, with, "checksum", "other").Replace(s) })
	}
	halve := edit(func(s string) string { return s[:len(s)/2] })
	const stream = "jetstream/*/streams/*journal"
	for name, c := range map[string]struct {
		file   string
		change func(string) error
		want   string
	}{
		"newer":          {"hyroute.json", unchecked(`"format":1`, `"format":2`), "newer hyroute"},
		"other domain":   {"hyroute.json", unchecked("localhost", "example.org"), "the domain example.org"},
		"member":         {"hyroute.json", unchecked("}", `,"member":"a"}`), "needs --cluster"},
		"changed bit":    {"hyroute.json", replace("localhost", "locamhost"), ""},
		"short manifest": {"hyroute.json", halve, ""},
		"no manifest":    {"hyroute.json", os.Remove, ""},
		"no key":         {"hyroute.key", os.Remove, ""},
		"short key":      {"hyroute.key", halve, ""},
		"no streams":     {"jetstream", os.RemoveAll, ""},
		"no journal":     {stream, os.RemoveAll, ""},
		"no block":       {stream + "/msgs/*.blk", os.Remove, ""},
		"short block":    {stream + "/msgs/*.blk", halve, ""},
		"first changed":  {stream + "/msgs/*.blk", replace("first", "First"), ""},
		"last changed":   {stream + "/msgs/*.blk", replace("third", "Third"), ""},
	} {
		dir := copyFolder(t, original)
		check(t, c.change(must(filepath.Glob(filepath.Join(dir, c.file)))[0]))
		for range 2 { // a service manager tries again
			got := name + ": " + refusal(Config{DataDir: dir})
			contains(t, got, cmp.Or(c.want, "damaged"))
			contains(t, got, cmp.Or(c.want, "restore a backup"))
			contains(t, got, dir)
		}
	}
}

func TestFaultyStorageSettings(t *testing.T) {
	member := func(change func(*Cluster)) Config {
		c := &Cluster{Members: []string{"a:1", "b:1", "c:1"}, Listen: ":1", Secret: secret}
		change(c)
		return Config{DataDir: t.TempDir(), Cluster: c}
	}
	urls := []string{"nats://a.example"}
	for want, c := range map[string]Config{
		"three different":       member(func(c *Cluster) { c.Members[2] = "a:1" }),
		"expected host:port":    member(func(c *Cluster) { c.Members[2] = "nats://c:1" }),
		"--cluster-listen":      member(func(c *Cluster) { c.Listen = ":0" }),
		"--cluster-secret":      member(func(c *Cluster) { c.Secret = "short" }),
		"--cluster-member":      member(func(c *Cluster) { c.Name = "a b" }),
		"needs --data":          {Cluster: &Cluster{Members: []string{"a:1"}}},
		"HYROUTE_ variables":    {Cluster: &Cluster{Secret: secret}},
		"needs --cluster or":    {ClusterTimeout: time.Minute},
		"cannot be combined":    {NATS: &NATS{URLs: urls}, DataDir: "data"},
		"--memory stores":       {InMemory: true, DataDir: "data"},
		"or InMemory":           {},
		"need --nats URL":       {NATS: &NATS{CA: "ca.pem"}},
		"URL 1 is not":          {NATS: &NATS{URLs: []string{"http://a.example"}}},
		"set together":          {NATS: &NATS{URLs: urls, Cert: "cert.pem"}},
		"missing.creds":         {NATS: &NATS{URLs: urls, Credentials: "missing.creds"}},
		"copy one key file":     {NATS: &NATS{URLs: urls}, ConfigFile: configFile(t, "node: {key: new.key}")},
		"data folder server.go": {DataDir: "server.go"},
	} {
		_, err := Check(c)
		contains(t, fmt.Sprint(err), want)
	}
	warnings := must(Check(member(func(c *Cluster) { c.Listen = "127.0.0.1:11" })))
	contains(t, fmt.Sprint(warnings), "the port of --cluster-listen")
}

func TestNewNodeOverwritesNoFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "reserve")
	check(t, os.WriteFile(file, []byte("the user's"), 0o600))
	contains(t, refusal(Config{DataDir: filepath.Dir(file)}), `would replace its "reserve"`)
	contains(t, string(must(os.ReadFile(file))), "the user's")
}

func TestUnreadableSessionStopsTheStart(t *testing.T) {
	n := start(t, "", withData(t.TempDir()))
	n.broker().Local().Admission().Accepted().Add(journal.MQTTSession, []byte{0xff})
	n.Close()
	contains(t, refusal(Config{DataDir: n.config.DataDir}), "damaged")
}

func TestBacklogAboveALoweredLimitCanBeConsumed(t *testing.T) {
	n, body := start(t, ""), strings.Repeat("x", 4<<10)
	n.enqueue(slices.Repeat([]string{body}, 512)...)
	check(t, n.reload("limits: {memory: 1MiB}"))
	n.expectQueued(body)
}

func TestADeniedDataFolderNamesTheUserOfTheNode(t *testing.T) {
	c := &Config{DataDir: "/data/node"}
	denied := &os.PathError{Op: "mkdir", Path: c.DataDir, Err: os.ErrPermission} // root would not meet a real one
	contains(t, c.inFolder(denied).Error(), fmt.Sprintf("permission denied; the node runs as user %d,", os.Geteuid()))
}
