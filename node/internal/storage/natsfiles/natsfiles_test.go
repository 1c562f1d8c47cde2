package natsfiles_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
	"github.com/hyroute/hyroute/node/internal/storage/natsfiles"
)

const (
	streamName = "orders"
	count      = 6
	deleted    = 2
)

func text(sequence uint64) []byte { return fmt.Appendf(nil, "message number %d", sequence) }

// withStream runs a real server on the folder.
func withStream(t *testing.T, dir string, use func(jetstream.JetStream, jetstream.Stream)) {
	t.Helper()
	server, err := natsconn.Embedded{Dir: dir}.Start()
	testbed.Check(t, err)
	defer server.Close()
	conn, err := server.Connect("localhost")
	testbed.Check(t, err)
	defer conn.Close()
	stream, err := conn.JetStream.CreateStream(t.Context(), jetstream.StreamConfig{Name: streamName})
	testbed.Check(t, err)
	use(conn.JetStream, stream)
}

// newFolder has NATS write messages with and without headers, and a marker of a deleted one.
func newFolder(t *testing.T) (folder natsfiles.Folder, block string, content []byte) {
	dir := t.TempDir()
	withStream(t, dir, func(js jetstream.JetStream, stream jetstream.Stream) {
		for sequence := uint64(1); sequence <= count; sequence++ {
			m := &nats.Msg{Subject: streamName, Data: text(sequence)}
			if sequence%2 == 0 {
				m.Header = nats.Header{"Key": {"value"}}
			}
			_, err := js.PublishMsg(t.Context(), m)
			testbed.Check(t, err)
		}
		testbed.Check(t, stream.DeleteMsg(t.Context(), deleted))
	})
	blocks, _ := natsfiles.Folder(dir).BlocksOf(streamName)
	block = filepath.Join(blocks, "1.blk")
	content, err := os.ReadFile(block)
	testbed.Check(t, err)
	return natsfiles.Folder(dir), block, content
}

func check(t *testing.T, folder natsfiles.Folder) []natsfiles.Damage {
	t.Helper()
	found, err := folder.CheckStopped()
	testbed.Check(t, err)
	return found
}

func TestTheServerVersionIsVerified(t *testing.T) {
	if !natsfiles.KnowsVersion(server.VERSION) {
		t.Fatalf("nats-server %s is not verified; see README.md in this package", server.VERSION)
	}
}

// This test also fails if a new version of NATS changes the format of its files.
func TestEveryChangedBitIsFound(t *testing.T) {
	tier.Integration(t)
	folder, block, content := newFolder(t)
	if found := check(t, folder); len(found) > 0 {
		t.Fatal(found)
	}
	for bit := range 8 * len(content) {
		changed := bytes.Clone(content)
		changed[bit/8] ^= 1 << (bit % 8)
		testbed.Check(t, os.WriteFile(block, changed, 0o600))
		if found := check(t, folder); len(found) != 1 || found[0].File != block {
			t.Fatalf("bit %d of byte %d: %v", bit%8, bit/8, found)
		}
	}
}

func TestARepairCostsOneMessageAndKeepsTheFile(t *testing.T) {
	for _, at := range []int{0, 1, 4, 20, 30, 130, 160} {
		folder, block, content := newFolder(t)
		content[at] ^= 0x40
		testbed.Check(t, os.WriteFile(block, content, 0o600))
		var missing []uint64
		withStream(t, string(folder), func(_ jetstream.JetStream, stream jetstream.Stream) {
			for sequence := uint64(1); sequence <= count; sequence++ {
				m, err := stream.GetMsg(t.Context(), sequence)
				if err != nil {
					missing = append(missing, sequence)
				} else if !bytes.Equal(m.Data, text(sequence)) {
					t.Errorf("byte %d: message %d is %q", at, sequence, m.Data)
				}
			}
		})
		if len(missing) > 2 || !slices.Contains(missing, deleted) {
			t.Errorf("byte %d: messages %v are missing", at, missing)
		}
		kept := folder.Kept()
		if len(kept) != 1 {
			t.Fatalf("byte %d: %v were kept", at, kept)
		}
		if copied, _ := os.ReadFile(kept[0]); !bytes.Equal(copied, content) {
			t.Errorf("byte %d: the copy differs from the damaged file", at)
		}
	}
}

// expectNoAlarm checks a folder as that of a running server, and then starts a server on it.
func expectNoAlarm(t *testing.T, folder natsfiles.Folder) {
	t.Helper()
	folder.CheckRunning(t.Context(), func(d *natsfiles.Damage, err error) {
		if d != nil || err != nil {
			t.Error(d, err)
		}
	})
	withStream(t, string(folder), func(_ jetstream.JetStream, stream jetstream.Stream) {
		if messages := stream.CachedInfo().State.Msgs; messages != count-1 {
			t.Errorf("%d messages", messages)
		}
	})
	if kept := folder.Kept(); len(kept) > 0 {
		t.Errorf("%v count as damage", kept)
	}
}

func TestAnUnfinishedWriteIsNoAlarm(t *testing.T) {
	for name, tail := range map[string]func([]byte) []byte{
		"short": func(content []byte) []byte { return content[:30] },
		"zeros": func([]byte) []byte { return make([]byte, 600) },
	} {
		t.Run(name, func(t *testing.T) {
			folder, block, content := newFolder(t)
			testbed.Check(t, os.WriteFile(block, append(content, tail(content)...), 0o600))
			expectNoAlarm(t, folder)
		})
	}
}

// nats-server 2.15.4 writes meta.inf.new, then meta.sum, and then renames the first.
func TestStagedSettingsAreNoAlarm(t *testing.T) {
	for name, checksumWritten := range map[string]bool{"before the checksum": false, "after it": true} {
		t.Run(name, func(t *testing.T) {
			folder, block, _ := newFolder(t)
			path := filepath.Join(block, "..", "..", "meta.inf")
			matching, err := os.ReadFile(path)
			testbed.Check(t, err)
			current, staged := matching, []byte("{}")
			if checksumWritten {
				current, staged = staged, current
			}
			testbed.Check(t, os.WriteFile(path, current, 0o600))
			testbed.Check(t, os.WriteFile(path+".new", staged, 0o600))
			expectNoAlarm(t, folder)
			if now, _ := os.ReadFile(path); !bytes.Equal(now, matching) {
				t.Errorf("the settings are %s", now)
			}
		})
	}
}

// NATS writes neither file if one call of stat fails while it creates a stream, and then stores messages as usual.
func TestSettingsThatWereNeverWrittenAreNoAlarm(t *testing.T) {
	folder, block, _ := newFolder(t)
	for _, name := range []string{"meta.inf", "meta.sum"} {
		testbed.Check(t, os.Remove(filepath.Join(block, "..", "..", name)))
	}
	expectNoAlarm(t, folder)
}

func TestAFileThatCannotBeOpenedIsNoDamage(t *testing.T) {
	for _, name := range []string{"msgs/1.blk", "msgs", "meta.inf", "meta.sum", ".."} {
		t.Run(name, func(t *testing.T) {
			folder, block, _ := newFolder(t)
			path := filepath.Join(block, "..", "..", name)
			away := filepath.Join(string(folder), "away")
			testbed.Check(t, os.Rename(path, away))
			testbed.Check(t, os.Symlink(path, path)) // not even root can open a link to itself
			if found, err := folder.CheckStopped(); len(found) > 0 || !errors.Is(err, syscall.ELOOP) {
				t.Errorf("stopped: %v, %v", found, err)
			}
			var failure error
			folder.CheckRunning(t.Context(), func(d *natsfiles.Damage, err error) {
				failure = errors.Join(failure, err)
				if d != nil {
					t.Error(d)
				}
			})
			if !errors.Is(failure, syscall.ELOOP) {
				t.Errorf("running: %v", failure)
			}
			guard := natsfiles.Guard{Folder: folder}
			if d := guard.Check(streamName, 1, count); d != nil {
				t.Error(d)
			}
			testbed.Check(t, os.Remove(path))
			testbed.Check(t, os.Rename(away, path))
			expectNoAlarm(t, folder)
		})
	}
}

func TestAnUnknownFormatIsNoDamage(t *testing.T) {
	for name, encrypted := range map[string]bool{"compressed": false, "encrypted": true} {
		t.Run(name, func(t *testing.T) {
			folder, block, content := newFolder(t)
			slices.Reverse(content)
			if encrypted {
				testbed.Check(t, os.WriteFile(filepath.Join(block, "..", "..", "meta.key"), []byte("key"), 0o600))
			} else {
				content = append((&server.CompressionInfo{Algorithm: server.S2Compression}).MarshalMetadata(), content...)
			}
			testbed.Check(t, os.WriteFile(block, content, 0o600))
			if found := check(t, folder); len(found) > 0 {
				t.Error(found)
			}
		})
	}
}
