package damagetest

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// earlyEntry is the label of an entry that others follow in the journal's Raft log.
const earlyEntry = "early"

// killWithRaftLogs gives every member the same data, and ends them before a snapshot empties their Raft logs.
func killWithRaftLogs(members []*node, w *workload) {
	w.append(members[0], earlyEntry, earlyEntry)
	for range 5 {
		w.send(members[0])
	}
	w.append(members[0], "late", "late")
	for _, n := range members {
		expectWholeCopy(n, w)
	}
	stopAll(true, members...)
}

func damageRaftLog(n *node) {
	paths, err := filepath.Glob(filepath.Join(n.data, "jetstream", "$SYS", "_js_", "*", "msgs", "*.blk"))
	testbed.Check(n.t, err)
	for _, path := range paths {
		content, err := os.ReadFile(path)
		testbed.Check(n.t, err)
		if at := bytes.Index(content, []byte(entryStart+earlyEntry+labelEnd)); at >= 0 {
			content[at] ^= 1
			testbed.Check(n.t, os.WriteFile(path, content, 0o600))
			return
		}
	}
	n.t.Fatalf("%s has no Raft log with the entry", n.data)
}

func launchAll(nodes ...*node) {
	for _, n := range nodes {
		testbed.Check(n.t, n.Launch(n.t.Context()))
	}
}

func awaitAdvice(nodes []*node, advice string) {
	for _, n := range nodes {
		eventually(n.t, "the log says: "+advice, func() bool { return strings.Contains(n.Output(), advice) })
	}
}

// moveFoldersAway follows the advice for two members with damaged Raft logs.
func moveFoldersAway(damaged []*node) {
	awaitAdvice(damaged, "move both damaged folders away")
	stopAll(true, damaged...)
	for _, n := range damaged {
		testbed.Check(n.t, os.Rename(n.data, n.data+".damaged"))
	}
	startAll(damaged...)
}

func expectWholeCluster(members []*node, w *workload) {
	for _, n := range members {
		eventually(n.t, "all members are ready", n.ready)
	}
	w.expectQueue(members[0])
	w.expectLogs(members[1], w.rooms())
	for _, n := range members {
		expectWholeCopy(n, w)
	}
}

func TestTwoDamagedRaftLogsNameAWayOut(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	members := newCluster(t)
	w := &workload{logs: map[string][]string{}}
	killWithRaftLogs(members, w)
	damaged := members[:2]
	for _, n := range damaged {
		damageRaftLog(n)
	}
	launchAll(members...)
	moveFoldersAway(damaged)
	expectWholeCluster(members, w)
}

func TestTheCopyWithAWholeRaftLogCanBeKept(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	members := newCluster(t)
	w := fill(members...)
	label := closedLogs(members, 1)[0]
	stopAll(false, members...) // with a snapshot, after which the Raft log cannot restore the closed log
	startAll(members...)
	killWithRaftLogs(members, w)
	chosen := members[0]
	damageLog(chosen, label)
	damageRaftLog(members[1])
	damageRaftLog(members[2])
	launchAll(members...)
	awaitAdvice(members, "all three copies are damaged")
	testbed.Check(t, os.WriteFile(wayOut.FindStringSubmatch(chosen.Output())[1], nil, 0o600))
	chosen.stop(true)
	launchAll(chosen)
	moveFoldersAway(members[1:])
	for _, room := range w.readLogs(chosen, w.rooms()) {
		if w.logs[room][0] != label {
			t.Errorf("%s is lost, although it was whole in the chosen copy", room)
		}
		w.delete(chosen, room)
	}
	expectWholeCluster(members, w)
}

func TestThreeDamagedRaftLogsNameAWayOut(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	members := newCluster(t)
	w := &workload{logs: map[string][]string{}}
	killWithRaftLogs(members, w)
	for _, n := range members {
		testbed.Check(t, os.CopyFS(n.data+".backup", os.DirFS(n.data)))
		damageRaftLog(n)
	}
	launchAll(members...)
	awaitAdvice(members, "all three copies are damaged; restore a backup of all three")
	stopAll(true, members...)
	for _, n := range members {
		testbed.Check(t, os.RemoveAll(n.data))
		testbed.Check(t, os.Rename(n.data+".backup", n.data))
	}
	startAll(members...)
	expectWholeCluster(members, w)
}
