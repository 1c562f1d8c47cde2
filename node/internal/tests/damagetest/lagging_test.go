package damagetest

import (
	"context"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

const (
	// laggingEvery says in which seeds of the sweep a member is behind.
	laggingEvery = 3
	// pairTime is how long two members that do not serve run without the third. It covers the wait of a damaged member,
	// and an election.
	pairTime = 16 * time.Second
)

// A role is a member's place in the list of members.
type role int

const (
	damagedMember role = iota
	wholeMember
	laggingMember
)

func (r role) String() string { return [...]string{"damaged", "whole", "lagging"}[r] }

var startOrders = [][3]role{
	{damagedMember, laggingMember, wholeMember},
	{wholeMember, laggingMember, damagedMember},
	{damagedMember, wholeMember, laggingMember},
	{laggingMember, damagedMember, wholeMember},
	{laggingMember, wholeMember, damagedMember},
	{wholeMember, damagedMember, laggingMember},
}

// leaveBehind stops the lagging member, stores more on the others, and stops those too.
func leaveBehind(members []*node, w *workload, random *rand.Rand, kill bool) {
	victim := members[damagedMember]
	for _, n := range members {
		eventually(n.t, "all members are ready", n.ready)
	}
	members[laggingMember].stop(kill)
	w.work(victim, random, 10)
	for range 12 {
		w.addLargeLog(victim)
	}
	// The loss of a Raft entry that the member has not yet applied cannot be told from an unfinished write.
	expectWholeCopy(victim, w)
	stopAll(kill, victim, members[wholeMember])
}

// damageAtLaggingStart prefers the faults that leave no bad record, since only those could spread.
func damageAtLaggingStart(t *testing.T, folder string, random *rand.Rand) damage {
	suffixes := []string{"_journal/msgs/N.blk", "_logs/msgs/N.blk", ".blk"}
	if i := random.IntN(len(suffixes) + 1); i < len(suffixes) {
		return damageFile(t, folder, random, suffixes[i], losingFaults)
	}
	return damageFolder(t, folder, random)
}

// launchInOrder starts the third member when the second is ready, has exited, or has waited for pairTime.
func launchInOrder(members []*node, order [3]role) {
	first, second, third := members[order[0]], members[order[1]], members[order[2]]
	launchAll(first)
	_ = first.Await(first.t.Context(), "its port", first.listens) // the caller judges an exit
	launchAll(second)
	ctx, cancel := context.WithTimeout(second.t.Context(), pairTime)
	defer cancel()
	_ = second.AwaitReady(ctx)
	launchAll(third)
}

func removeFiles(t *testing.T, paths []string) {
	for _, path := range paths {
		testbed.Check(t, os.Remove(path))
	}
}

// With only the lagging member beside it, the damaged one has the longer Raft log, and would win every election.
func TestALostFileDoesNotSpread(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, stream := range []string{"journal", "logs"} {
		t.Run(stream, func(t *testing.T) {
			t.Parallel()
			members := newCluster(t)
			w := fill(members...)
			leaveBehind(members, w, newRandom(1), false)
			removeFiles(t, members[damagedMember].blockFiles("*_"+stream))
			launchInOrder(members, startOrders[0])
			expectWholeCluster(members, w)
			expectNoAlarm(members[wholeMember], members[laggingMember])
		})
	}
}

func TestAFileLostUnderARunningMemberDoesNotSpread(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	members := newCluster(t)
	victim, whole, lagging := members[damagedMember], members[wholeMember], members[laggingMember]
	w := fill(members...)
	lagging.stop(false)
	eventually(t, "the closed logs fill two files", func() bool {
		w.addLargeLog(victim)
		return len(victim.blockFiles("*_logs")) > 1
	})
	expectWholeCopy(victim, w)
	stopAll(false, victim, whole) // for a snapshot
	startAll(victim, whole)
	removeFiles(t, victim.blockFiles("*_logs")[:1])
	eventually(t, "the check finds the loss", func() bool { return victim.metric("storage_damaged_files") > 0 })
	w.expectQueue(whole)
	whole.stop(false)
	launchAll(lagging)
	time.Sleep(pairTime)
	if victim.ready() || lagging.ready() || strings.Contains(victim.Output(), "cannot keep") {
		t.Fatal("the damaged member was not kept from leading")
	}
	launchAll(whole)
	expectWholeCluster(members, w)
	expectNoAlarm(whole, lagging)
}

func TestADamagedMemberGivesAWholeOneItsVote(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	members := newCluster(t)
	victim, whole := members[damagedMember], members[wholeMember]
	w := &workload{logs: map[string][]string{}}
	w.addLargeLog(victim)
	expectWholeCopy(victim, w)
	victim.stop(false)
	w.send(whole)
	stopAll(false, members...)
	removeFiles(t, victim.blockFiles("*_journal"))
	launchAll(victim)
	startAll(whole)
	w.expectQueue(whole)
	if victim.ready() {
		t.Error("the damaged member is ready")
	}
	launchAll(members[laggingMember])
	expectWholeCluster(members, w)
}
