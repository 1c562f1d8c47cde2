package natsfiles_test

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn/natstest"
	"github.com/hyroute/hyroute/node/internal/storage/natsfiles"
)

func label(sequence uint64) []byte { return fmt.Appendf(nil, "<message %d>", sequence) }

// A replicated is a stream on three real servers, and the messages that it should have.
type replicated struct {
	t      *testing.T
	js     jetstream.JetStream
	stream jetstream.Stream
	member *natstest.Server
	live   []uint64
}

func newReplicated(t *testing.T) *replicated {
	servers := natstest.Cluster(t)
	r := &replicated{t: t, js: servers[0].Connect("localhost").JetStream, member: servers[1]}
	r.retry(func() (err error) {
		config := jetstream.StreamConfig{Name: streamName, Replicas: 3, MaxMsgsPerSubject: math.MaxInt64}
		r.stream, err = r.js.CreateStream(t.Context(), config)
		return err
	})
	return r
}

func (r *replicated) retry(request func() error) {
	testbed.Eventually(r.t, "the stream has a leader", func() bool { return request() == nil })
}

func (r *replicated) folder() natsfiles.Folder { return natsfiles.Folder(r.member.Config.Dir) }

func glob(t *testing.T, folder natsfiles.Folder, pattern string) []string {
	paths, err := filepath.Glob(filepath.Join(string(folder), "jetstream", "*", "*", pattern))
	testbed.Check(t, err)
	return paths
}

// holding returns the files that have the message.
func holding(paths []string, sequence uint64) []string {
	return slices.DeleteFunc(paths, func(path string) bool {
		content, _ := os.ReadFile(path) // a running server may have removed it
		return !bytes.Contains(content, label(sequence))
	})
}

const streamBlocks = streamName + "/msgs/*.blk"

func (r *replicated) publish(sequence uint64, size int) {
	r.retry(func() error {
		data := append(make([]byte, size), label(sequence)...)
		_, err := r.js.Publish(r.t.Context(), streamName, data, jetstream.WithMsgID(fmt.Sprint(sequence)))
		return err
	})
	r.live = append(r.live, sequence)
}

func (r *replicated) awaitOnMember(sequence uint64) {
	testbed.Eventually(r.t, "the member has the message", func() bool {
		return len(holding(glob(r.t, r.folder(), streamBlocks), sequence)) > 0
	})
}

func (r *replicated) delete(first, last uint64) {
	for _, sequence := range r.live {
		if sequence >= first && sequence <= last {
			testbed.Check(r.t, r.stream.DeleteMsg(r.t.Context(), sequence))
		}
	}
	r.live = slices.DeleteFunc(r.live, func(sequence uint64) bool { return sequence >= first && sequence <= last })
}

// hasGapWith checks the folder while a file is cut to that size. At size 0, the file is removed.
func hasGapWith(t *testing.T, folder natsfiles.Folder, path string, size int) bool {
	content, err := os.ReadFile(path)
	testbed.Check(t, err)
	testbed.Check(t, os.Truncate(path, int64(size)))
	if size == 0 {
		testbed.Check(t, os.Remove(path))
	}
	found := check(t, folder)
	testbed.Check(t, os.WriteFile(path, content, 0o600))
	return slices.ContainsFunc(found, func(d natsfiles.Damage) bool { return d.Gap })
}

// expectExactGaps shortens each file of the stream. That must show exactly if it costs a live message up to snapshot.
func (r *replicated) expectExactGaps(folder natsfiles.Folder, snapshot uint64) {
	if found := check(r.t, folder); len(found) > 0 {
		r.t.Fatalf("a whole copy has %v", found)
	}
	random := rand.New(rand.NewPCG(1, 0))
	for _, path := range glob(r.t, folder, streamBlocks) {
		content, err := os.ReadFile(path)
		testbed.Check(r.t, err)
		for _, size := range []int{0, random.IntN(len(content)), random.IntN(len(content))} {
			lost := slices.ContainsFunc(r.live, func(sequence uint64) bool {
				return sequence <= snapshot && bytes.Contains(content[size:], label(sequence))
			})
			if gap := hasGapWith(r.t, folder, path, size); gap != lost {
				r.t.Errorf("%s cut to %d bytes: lost %v, found %v", path, size, lost, gap)
			}
		}
	}
}

func TestAMemberFindsItsOwnGaps(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	const snapshot, large = 24, 900 << 10 // four messages fill a file
	r := newReplicated(t)
	for sequence := uint64(1); sequence < snapshot; sequence++ {
		r.publish(sequence, large)
	}
	r.delete(8, 13)
	r.publish(snapshot, large)
	r.awaitOnMember(snapshot)
	r.member.Stop()
	r.expectExactGaps(r.folder(), snapshot)

	// Now only the Raft entries after the snapshot explain why more files are gone.
	r.member.Start()
	r.publish(snapshot+1, large)
	r.delete(16, 20)
	testbed.Check(t, r.stream.Purge(t.Context(), jetstream.WithPurgeSequence(6)))
	r.live = r.live[5:]
	r.publish(snapshot+2, 0)
	r.awaitOnMember(snapshot + 2)
	crashed := natsfiles.Folder(t.TempDir())
	testbed.Check(t, os.CopyFS(string(crashed), os.DirFS(string(r.folder()))))
	r.expectExactGaps(crashed, snapshot)
	if log := holding(glob(t, crashed, "S-R3F-*/msgs/*.blk"), snapshot+2); !hasGapWith(t, crashed, log[0], 0) {
		t.Error("the loss of a Raft log's file does not show")
	}

	testbed.Check(t, os.Remove(holding(glob(t, r.folder(), streamBlocks), 14)[0]))
	var found []*natsfiles.Damage
	r.folder().CheckRunning(t.Context(), func(d *natsfiles.Damage, err error) {
		testbed.Check(t, err)
		if d != nil {
			found = append(found, d)
		}
	})
	if len(found) != 1 || found[0].Stream() != streamName || !found[0].Remains() {
		t.Errorf("the running member has %v", found)
	}
}
