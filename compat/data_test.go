package compat

import (
	"encoding/json"
	"flag"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
)

var record = flag.String("record", "", "write testdata/data-NAME.json with the current build")

// A dataSample is the data folder of a killed node. It is JSON because the paths do not suit every system.
type dataSample struct {
	PeerID string
	Files  map[string][]byte
}

// created returns when NATS created one of the sample's streams.
func (s dataSample) created(t *testing.T) time.Time {
	for name, content := range s.Files {
		if filepath.Base(name) == "meta.inf" {
			var stream struct{ Created time.Time }
			check(t, json.Unmarshal(content, &stream))
			return stream.Created
		}
	}
	t.Fatal("the sample has no stream")
	return time.Time{}
}

// unpack writes the sample to a new folder.
func (s dataSample) unpack(t *testing.T) string {
	folder := fstest.MapFS{}
	for name, content := range s.Files {
		folder[name] = &fstest.MapFile{Data: content}
	}
	dir := t.TempDir()
	check(t, os.CopyFS(dir, folder))
	return dir
}

// hideAge makes the sample in a folder an hour old on any date. It records the rest of the time as a step of the
// system clock, which a node does not count (docs/internals/clocks.md).
func (s dataSample) hideAge(t *testing.T, dir string) {
	from := s.created(t).Add(time.Hour)
	step := map[string]any{"from": from, "by": max(time.Since(from), time.Second)}
	history, err := json.Marshal(map[string]any{"steps": []any{step}, "last": time.Now()})
	check(t, err)
	text := fmt.Appendf(nil, `{"history":%s,"checksum":%d}`, history, crc32.ChecksumIEEE(history))
	check(t, os.WriteFile(filepath.Join(dir, "hyroute.clock"), text, 0o600))
}

// talk writes to a new connection, and reads until the wanted texts have come in order.
func (n *node) talk(protocol, request string, wanted ...string) {
	n.t.Helper()
	conn := n.dial(protocol)
	defer conn.Close()
	fmt.Fprint(conn, request)
	for _, want := range wanted {
		for got := []byte{}; !strings.HasSuffix(string(got), want); {
			b, err := conn.In.ReadByte()
			if got = append(got, b); err != nil {
				n.t.Fatalf("want %q, got %q and %v", want, got, err)
			}
		}
	}
}

const (
	stompConnect = "CONNECT\naccept-version:1.2\nhost:localhost\nclient-id:shop\n\n\x00"
	stompDurable = "SUBSCRIBE\nid:1\ndestination:/topic/news\ndurable-subscription-name:kept\nack:client\nreceipt:1\n\n\x00"
	mqttResume   = "\x10\x0d\x00\x04MQTT\x04\x00\x00\x00\x00\x01a"
	mqttClean    = "\x10\x0d\x00\x04MQTT\x04\x02\x00\x00\x00\x01b"
	mqttNews     = "\x82\x09\x00\x01\x00\x04news\x01"     // SUBSCRIBE
	mqttHeadline = "\x33\x10\x00\x04news\x00\x01headline" // PUBLISH, retained
)

func recordData(t *testing.T, b testbed.Build) dataSample {
	dir := t.TempDir()
	n := startNode(t, b, "--data", dir)
	n.talk("STOMP", stompConnect+stompDurable, "RECEIPT")
	n.talk("MQTT", mqttResume+mqttNews, "\x90\x03")
	n.talk("MQTT", mqttClean+mqttHeadline, "\x40\x02")
	for _, rest := range []string{"region:eu\n\nordinary", "priority:9\n\nurgent"} {
		n.talk("STOMP", stompConnect+"SEND\ndestination:/queue/jobs\nreceipt:1\n"+rest+"\x00", "RECEIPT")
	}
	n.Kill()
	sample := dataSample{n.Printed("Peers"), map[string][]byte{}}
	check(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && name != "reserve" {
			sample.Files[name] = []byte(read(t, filepath.Join(dir, name)))
		}
		return err
	}))
	return sample
}

func TestDataFolder(t *testing.T) {
	eachRelease(t, second, func(t *testing.T, release, _ testbed.Build) {
		sample := recordData(t, release)
		for _, dir := range sample.folders(t) {
			checkData(t, dir, sample)
		}
	})
}

// TestDataSamples opens the recorded folders, which also cover formats that no release in compat/releases writes.
func TestDataSamples(t *testing.T) {
	start(t)
	if *record != "" {
		text, err := json.MarshalIndent(recordData(t, testbed.Current()), "", "  ")
		check(t, err)
		check(t, os.WriteFile("testdata/data-"+*record+".json", append(text, '\n'), 0o644))
		return
	}
	files, _ := filepath.Glob("testdata/data-*.json")
	if len(files) == 0 {
		t.Fatal("no samples")
	}
	for _, file := range files {
		var sample dataSample
		check(t, json.Unmarshal([]byte(read(t, file)), &sample))
		t.Run(filepath.Base(file), func(t *testing.T) {
			for _, dir := range sample.folders(t) {
				sample.hideAge(t, dir)
				checkData(t, dir, sample)
			}
			checkDowntimeCounts(t, sample)
		})
	}
}

// folders returns the sample's folder, and one to which it was moved before any new node had opened it.
func (s dataSample) folders(t *testing.T) []string {
	dir := s.unpack(t)
	archive, moved := filepath.Join(t.TempDir(), "archive"), t.TempDir()
	for _, args := range [][]string{{"export", "--data", dir, archive}, {"import", "--data", moved, archive}} {
		if output, err := testbed.Current().Hyroute(args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", args[0], err, output)
		}
	}
	return []string{dir, moved}
}

// checkDowntimeCounts opens the sample as it was recorded, with a limit that its MQTT session has outlived.
func checkDowntimeCounts(t *testing.T, sample dataSample) {
	config := filepath.Join(t.TempDir(), "node.yaml")
	check(t, os.WriteFile(config, []byte("limits: {sessionExpiry: 1s}"), 0o600))
	n := startNode(t, testbed.Current(), "--data", sample.unpack(t), "--config", config)
	n.talk("MQTT", mqttResume, "\x20\x02\x00\x00")
}

func checkData(t *testing.T, dir string, sample dataSample) {
	n := startNode(t, testbed.Current(), "--data", dir)
	if n.Printed("Peers") != sample.PeerID {
		t.Errorf("the node's id is %q, want %q", n.Printed("Peers"), sample.PeerID)
	}
	n.talk("STOMP", stompConnect+"SUBSCRIBE\nid:1\ndestination:/queue/jobs\n\n\x00", "urgent", "region:eu", "ordinary")
	n.talk("STOMP", stompConnect+stompDurable, "headline")
	n.talk("MQTT", mqttResume, "\x20\x02\x01\x00", "headline")
	n.talk("MQTT", mqttClean+mqttNews, "headline")
}
