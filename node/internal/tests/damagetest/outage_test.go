package damagetest

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// recoveryLimit is how soon after its last member's start a cluster must be ready again.
const recoveryLimit = 15 * time.Second

func stopAll(kill bool, nodes ...*node) {
	var group sync.WaitGroup
	for _, n := range nodes {
		group.Go(func() { n.stop(kill) })
	}
	group.Wait()
}

// restartInTime starts the nodes, and returns how long they took to be ready.
func restartInTime(nodes ...*node) time.Duration {
	start := time.Now()
	startAll(nodes...)
	took := time.Since(start)
	if took > timeouts.Scale(recoveryLimit) {
		nodes[0].t.Errorf("the nodes were ready after %v", took)
	}
	return took
}

func expectNoAlarm(nodes ...*node) {
	for _, n := range nodes {
		n.t.Helper()
		repairs := n.metric("storage_repairs_total")
		damaged := n.metric("storage_damaged_files")
		if repairs != 0 || damaged != 0 {
			n.t.Fatalf("%s reports %v repairs and %v damaged files", n.data, repairs, damaged)
		}
	}
}

func changeFile(t *testing.T, path string, change func([]byte) []byte) {
	content, err := os.ReadFile(path)
	testbed.Check(t, err)
	testbed.Check(t, os.WriteFile(path, change(content), 0o600))
}

// damageLog changes a bit of a closed log in a stopped node's files.
func damageLog(n *node, label string) {
	for _, path := range n.blockFiles("*_logs") {
		content, err := os.ReadFile(path)
		testbed.Check(n.t, err)
		if at := bytes.Index(content, []byte(entryStart+label+labelEnd)); at >= 0 {
			content[at] ^= 1
			testbed.Check(n.t, os.WriteFile(path, content, 0o600))
			return
		}
	}
	n.t.Fatalf("%s has no closed log with %s", n.data, label)
}

// closedLogs returns the labels of large entries that every member has in its closed logs.
func closedLogs(members []*node, count int) (labels []string) {
	eventually(members[0].t, "all members have the closed logs", func() bool {
		labels = nil
		stored := []map[string]bool{}
		for _, n := range members {
			stored = append(stored, n.storedEntries("*_logs"))
		}
		for label := range stored[0] {
			if strings.HasSuffix(label, "large") && stored[1][label] && stored[2][label] {
				labels = append(labels, label)
			}
		}
		return len(labels) >= count
	})
	slices.Sort(labels)
	return labels[:count]
}

// A member syncs a stream only before a snapshot, so a power cut can tear a file that is not the stream's last.
func TestTornFilesOnAllMembersAreNoDamage(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	members := newCluster(t)
	w := &workload{logs: map[string][]string{}}
	w.work(members[0], newRandom(1), 20)
	w.append(members[0], "last", "last-large")
	for _, n := range members {
		expectWholeCopy(n, w)
	}
	stopAll(true, members...)
	for i, n := range members {
		files := n.blockFiles("*_journal")
		last := files[len(files)-1]
		changeFile(t, last, func(content []byte) []byte {
			at := bytes.Index(content, []byte(entryStart+"last-large"))/pageSize*pageSize + pageSize
			if i == 0 {
				clear(content[at : at+pageSize])
				return content
			}
			return content[:at]
		})
		testbed.Check(t, os.WriteFile(filepath.Join(filepath.Dir(last), "99.blk"), nil, 0o600))
	}
	settings := filepath.Join(members[0].blockFiles("*_journal")[0], "..", "..", "meta.inf")
	testbed.Check(t, os.Rename(settings, settings+".new"))
	restartInTime(members...)
	w.expectQueue(members[1])
	w.expectLogs(members[2], w.rooms())
	expectNoAlarm(members...)
	for _, n := range members {
		expectWholeCopy(n, w)
		if output := n.Output(); !strings.Contains(output, "unfinished write") || strings.Contains(output, "is damaged") {
			t.Errorf("%s must report an unfinished write, and no damage", n.data)
		}
	}
}

// The cluster has the settings of streams elsewhere too.
func TestDamagedSettingsOnAllMembersCostNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	members := newCluster(t)
	w := fill(members...)
	stopAll(false, members...)
	for _, n := range members {
		for _, stream := range []string{"*_journal", "*_logs"} {
			settings := filepath.Join(n.blockFiles(stream)[0], "..", "..", "meta.inf")
			changeFile(t, settings, func(content []byte) []byte { return content[1:] })
		}
	}
	restartInTime(members...)
	w.expectQueue(members[0])
	w.expectLogs(members[1], w.rooms())
	for _, n := range members {
		expectWholeCopy(n, w)
	}
}

func TestTwoDamagedMembersNeedNoOperator(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	members := newCluster(t)
	w := fill(members...)
	labels := closedLogs(members, 2)
	stopAll(false, members...)
	damageLog(members[0], labels[0])
	damageLog(members[1], labels[1])
	startAll(members...)
	w.expectQueue(members[0])
	w.expectLogs(members[1], w.rooms())
	for _, n := range members {
		expectWholeCopy(n, w)
	}
	expectNoAlarm(members[2])
}

var wayOut = regexp.MustCompile(`all three copies are damaged.*create this file on one member.*file="?([^"\s]+)`)

func TestThreeDamagedMembersNameAWayOut(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	members := newCluster(t)
	w := fill(members...)
	labels := closedLogs(members, 4)
	stopAll(false, members...)
	chosen := members[0]
	damageLog(chosen, labels[3]) // so that it lacks more than the others
	for i, n := range members {
		damageLog(n, labels[i])
		testbed.Check(t, n.Launch(t.Context()))
	}
	for _, n := range members {
		eventually(t, "the log names a way out", func() bool { return wayOut.MatchString(n.Output()) })
	}
	file := wayOut.FindStringSubmatch(chosen.Output())[1]
	testbed.Check(t, os.WriteFile(file, nil, 0o600))
	chosen.stop(true)
	startAll(chosen)
	for _, n := range members {
		eventually(t, "all members are ready", n.ready)
	}
	if _, err := os.Stat(file); err == nil {
		t.Error("the file would also apply to later damage")
	}
	w.expectQueue(members[1])
	lost := w.readLogs(members[2], w.rooms())
	for _, room := range lost {
		if label := w.logs[room][0]; label != labels[0] && label != labels[3] {
			t.Errorf("%s is lost, although it was whole in the chosen copy", room)
		}
		w.delete(chosen, room)
	}
	if len(lost) == 0 {
		t.Error("the loss is not reported")
	}
	for _, n := range members {
		expectWholeCopy(n, w)
	}
}
