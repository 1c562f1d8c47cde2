// Package damagetest damages the files of real nodes at seeded places, and checks what that costs.
package damagetest

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/process"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

var binary = flag.String("hyroute", "", "the absolute path of a hyroute command to test in place of this build")

// seriesLength is how many seeds in a row use one cluster. A failure ends the series.
const seriesLength = 10

// eachSeries runs the seeds in parallel series.
func eachSeries(t *testing.T, usual int, run func(t *testing.T, first, end int, outcomes *tally)) {
	count := tier.Seeds(usual)
	outcomes := &tally{}
	t.Cleanup(func() { t.Log(outcomes) })
	for first := tier.FirstSeed(); first < tier.FirstSeed()+count; first += seriesLength {
		t.Run(fmt.Sprint("from ", first), func(t *testing.T) {
			t.Parallel()
			run(t, first, min(first+seriesLength, tier.FirstSeed()+count), outcomes)
		})
	}
}

func newRandom(seed int) *rand.Rand { return rand.New(rand.NewPCG(uint64(seed), 0)) }

// expectAdvice checks the error of a node that has refused to start.
func expectAdvice(n *node, err error, d damage, advice string) {
	n.t.Helper()
	if !errors.Is(err, process.ErrExited) {
		n.t.Fatal(err)
	}
	line := n.lastLine()
	named := strings.Contains(line, filepath.Base(d.path)) || strings.Contains(line, filepath.Dir(d.path)+" ")
	if !named || !strings.Contains(line, advice) {
		n.t.Fatalf("the error must name the file, and advise to %s: %s", advice, line)
	}
}

// With one member of three damaged, nothing confirmed is lost, and the cluster serves through a rolling restart. That
// also holds if another member is behind, in whatever order they start.
func TestSweepOfAMember(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	eachSeries(t, 3, func(t *testing.T, first, end int, outcomes *tally) {
		members := newCluster(t)
		w := fill(members...)
		for seed := first; seed < end; seed++ {
			damageMember(members, w, seed, outcomes)
		}
	})
}

func damageMember(members []*node, w *workload, seed int, outcomes *tally) {
	random := newRandom(seed)
	random.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	victim, healthy := members[0], members[1:]
	t := victim.t
	kill := random.IntN(2) == 0
	w.work(victim, random, 10)
	fetches := []int{healthy[0].fetches(), healthy[1].fetches()} // from earlier seeds
	var d damage
	if seed%laggingEvery == 0 {
		order := startOrders[seed/laggingEvery%len(startOrders)]
		leaveBehind(members, w, random, kill)
		d = damageAtLaggingStart(t, victim.data, random)
		t.Logf("seed %d: killed %v, started as %v; %v", seed, kill, order, d)
		launchInOrder(members, order)
		outcomes.add(fmt.Sprint("started as ", order), 1)
	} else {
		stopped := members[:1]
		if random.IntN(5) == 0 {
			stopped = members
		}
		for _, n := range stopped {
			n.stop(kill)
		}
		d = damageFolder(t, victim.data, random)
		t.Logf("seed %d: killed %v, %d stopped; %v", seed, kill, len(stopped), d)
		launchAll(stopped...)
	}
	for _, n := range healthy {
		testbed.Check(t, n.AwaitReady(t.Context()))
	}
	outcome := "member: ready without a new copy"
	if err := victim.AwaitReady(t.Context()); err != nil {
		expectAdvice(victim, err, d, "start this one with an empty folder")
		victim.stop(true)
		testbed.Check(t, os.RemoveAll(victim.data))
		startAll(victim)
		outcome = "member: refused to start, and was replaced as advised (" + d.kind + ")"
	} else if victim.metric("storage_repairs_total") > 0 {
		outcome = "member: fetched its copy again"
	}
	for i, restarted := range healthy {
		for _, n := range members {
			eventually(t, "all members are ready", n.ready)
		}
		if restarted.fetches() > fetches[i] {
			t.Fatalf("%s was healthy, and has fetched its copy again", restarted.data)
		}
		restarted.stop(false)
		serving := []*node{victim, healthy[1-i]}[random.IntN(2)]
		w.work(serving, random, 4)
		w.expectQueue(serving)
		startAll(restarted)
	}
	w.expectLogs(victim, w.rooms())
	for _, n := range members {
		expectWholeCopy(n, w)
	}
	expectNoAlarm(healthy...)
	outcomes.add(outcome, 1)
	outcomes.add("kind: "+d.kind, 1)
}

// expectWholeCopy reads a member's files, because any member can answer a request from the files of another.
func expectWholeCopy(n *node, w *workload) {
	n.t.Helper()
	eventually(n.t, n.data+" has all entries", func() bool {
		stored := n.storedEntries("*")
		for _, labels := range w.logs {
			if slices.ContainsFunc(labels, func(label string) bool { return !stored[label] }) {
				return false
			}
		}
		return true
	})
}

// A single node never gives wrong data or hides a loss, and loses no log that the damage has not hit.
func TestSweepOfASingleNode(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	eachSeries(t, 10, func(t *testing.T, first, end int, outcomes *tally) {
		n := newNode(t)
		startAll(n)
		w := fill(n)
		n.stop(false)
		backup := filepath.Join(t.TempDir(), "backup")
		testbed.Check(t, os.CopyFS(backup, os.DirFS(n.data)))
		for seed := first; seed < end; seed++ {
			testbed.Check(t, os.RemoveAll(n.data))
			testbed.Check(t, os.CopyFS(n.data, os.DirFS(backup)))
			damageSingleNode(n, w.clone(), seed, outcomes)
			n.stop(true)
		}
	})
}

func damageSingleNode(n *node, w *workload, seed int, outcomes *tally) {
	t := n.t
	random := newRandom(seed)
	kill := random.IntN(2) == 0
	startAll(n)
	w.work(n, random, 10)
	id := n.Printed("Peers know this node by ")
	n.stop(kill)
	d := damageFolder(t, n.data, random)
	t.Logf("seed %d: killed %v; %v", seed, kill, d)
	outcomes.add("kind: "+d.kind, 1)
	intact := n.storedEntries("*_logs")
	if err := n.Start(); err != nil {
		expectAdvice(n, err, d, "restore a backup")
		if strings.Contains(d.path, "_logs") {
			t.Fatal("damage to closed logs has stopped the node")
		}
		outcomes.add("single: refused to start ("+d.kind+")", 1)
		return
	}
	if n.Printed("Peers know this node by ") != id && !strings.Contains(n.Output(), "hyroute.key is damaged") {
		t.Fatal("the node has another key, and does not say so")
	}
	w.expectQueue(n)
	lost := w.readLogs(n, w.rooms())
	// The text of a log at either edge of the damage can be whole, while the rest of its record is not.
	const edges = 2
	wholeButLost := slices.DeleteFunc(slices.Clone(lost), func(room string) bool {
		return slices.ContainsFunc(w.logs[room], func(label string) bool { return !intact[label] })
	})
	if len(wholeButLost) > edges || d.fault == "flip a bit" && len(lost) > 1 {
		t.Fatalf("%d logs are lost, and the damage has not hit %q", len(lost), wholeButLost)
	}
	if len(lost) > 0 {
		eventually(t, "a metric shows the loss", func() bool { return n.metric("storage_damaged_files") > 0 })
		outcomes.add("single: started, and reported lost logs ("+d.fault+")", 1)
		outcomes.add("single: logs lost ("+d.fault+")", len(lost))
		outcomes.add("single: logs lost although their text was whole", len(wholeButLost))
	} else {
		outcomes.add("single: started, and lost nothing", 1)
	}
	followAdvice(n, w, lost)
}

// followAdvice deletes the lost logs after others have been closed in their place, and checks all after a crash.
func followAdvice(n *node, w *workload, lost []string) {
	if len(lost) > 0 {
		before := n.metric("room_log_offloads_total")
		eventually(n.t, "more logs are closed", func() bool {
			w.addLargeLog(n)
			return n.metric("room_log_offloads_total") > before
		})
	}
	for _, room := range lost {
		w.delete(n, room)
	}
	w.send(n)
	n.stop(true)
	startAll(n)
	w.expectQueue(n)
	w.expectLogs(n, w.rooms())
}

// NATS notes deletions in its newest file. Without that file the deleted messages return, and their number can make up
// for that of the lost ones.
func TestLostLogsAreReportedAlthoughDeletedOnesReturn(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	n := newNode(t)
	startAll(n)
	w := fill(n)
	for range 30 {
		w.addLargeLog(n)
	}
	eventually(t, "a second file has large logs", func() bool { return n.metric("room_log_offloaded_bytes") > 5<<20 })
	for _, room := range w.rooms() {
		if !strings.HasSuffix(w.logs[room][0], "large") {
			w.delete(n, room)
		}
	}
	n.stop(false)
	files := n.blockFiles("*_logs")
	testbed.Check(t, os.Remove(files[len(files)-1]))
	startAll(n)
	lost := w.readLogs(n, w.rooms())
	if len(lost) == 0 {
		t.Fatal("the removed file had no log")
	}
	if n.metric("storage_damaged_files") == 0 {
		t.Fatal("no metric shows the loss")
	}
	for _, room := range lost {
		w.delete(n, room)
	}
	eventually(t, "the metric is 0 again", func() bool { return n.metric("storage_damaged_files") == 0 })
	w.expectLogs(n, w.rooms())
}
