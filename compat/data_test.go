package compat

import (
	"encoding/json"
	"flag"
	"fmt"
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

// age returns how long ago NATS created one of the sample's streams.
func (s dataSample) age(t *testing.T) time.Duration {
	for name, content := range s.Files {
		if filepath.Base(name) == "meta.inf" {
			var stream struct{ Created time.Time }
			check(t, json.Unmarshal(content, &stream))
			return time.Since(stream.Created)
		}
	}
	t.Fatal("the sample has no stream")
	return 0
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
	eachRelease(t, second, func(t *testing.T, release, _ testbed.Build) { openData(t, recordData(t, release)) })
}

// TestDataSamples opens the recorded folders, which also cover formats that no release in compat/releases writes.
func TestDataSamples(t *testing.T) {
	start(t)
	if *record != "" {
		text, err := json.MarshalIndent(recordData(t, testbed.Current()), "", "  ")
		check(t, err)
		check(t, os.WriteFile("testdata/data-"+*record+".json", append(text, '\n'), 0o644))
	}
	files, _ := filepath.Glob("testdata/data-*.json")
	if len(files) == 0 {
		t.Fatal("no samples")
	}
	for _, file := range files {
		var sample dataSample
		check(t, json.Unmarshal([]byte(read(t, file)), &sample))
		t.Run(filepath.Base(file), func(t *testing.T) { openData(t, sample) })
	}
}

// openData checks the folder itself, and one to which it was moved before any new node had opened it.
func openData(t *testing.T, sample dataSample) {
	dir, folder := t.TempDir(), fstest.MapFS{}
	for name, content := range sample.Files {
		folder[name] = &fstest.MapFile{Data: content}
	}
	check(t, os.CopyFS(dir, folder))
	archive, moved := filepath.Join(t.TempDir(), "archive"), t.TempDir()
	for _, args := range [][]string{{"export", "--data", dir, archive}, {"import", "--data", moved, archive}} {
		if output, err := testbed.Current().Hyroute(args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", args[0], err, output)
		}
	}
	checkData(t, dir, sample)
	checkData(t, moved, sample)
}

func checkData(t *testing.T, dir string, sample dataSample) {
	n := startNode(t, testbed.Current(), "--data", dir)
	if n.Printed("Peers") != sample.PeerID {
		t.Errorf("the node's id is %q, want %q", n.Printed("Peers"), sample.PeerID)
	}
	n.talk("STOMP", stompConnect+"SUBSCRIBE\nid:1\ndestination:/queue/jobs\n\n\x00", "urgent", "region:eu", "ordinary")
	n.talk("STOMP", stompConnect+stompDurable, "headline")
	// An offline session lasts a week, downtime included. TestDataFolder has a new one of each release.
	const sessionLife = 7 * 24 * time.Hour
	switch age := sample.age(t); {
	case age < sessionLife-time.Hour:
		n.talk("MQTT", mqttResume, "\x20\x02\x01\x00", "headline")
	case age > sessionLife+time.Hour:
		n.talk("MQTT", mqttResume, "\x20\x02\x00\x00")
	}
	n.talk("MQTT", mqttClean+mqttNews, "headline")
}
