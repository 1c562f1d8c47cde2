package damagetest

import (
	"os"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// zeroFirstPage damages the oldest closed logs of a running node. NATS would cut off the whole file for that.
func zeroFirstPage(n *node) {
	eventually(n.t, "the first file of closed logs is written", func() bool { return len(n.blockFiles("*_logs")) > 0 })
	file, err := os.OpenFile(n.blockFiles("*_logs")[0], os.O_WRONLY, 0)
	testbed.Check(n.t, err)
	defer file.Close()
	_, err = file.Write(make([]byte, pageSize))
	testbed.Check(n.t, err)
}

func TestDamageUnderARunningNode(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for name, readAtOnce := range map[string]bool{"met by a read": true, "found by the check": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t)
			startAll(n)
			w := fill(n)
			n.stop(false)
			startAll(n) // so that NATS has no file in memory
			before := len(n.storedEntries("*_logs"))
			zeroFirstPage(n)
			hit := before - len(n.storedEntries("*_logs"))
			if !readAtOnce {
				eventually(t, "the check repairs the file", func() bool { return n.metric("storage_repairs_total") > 0 })
			}
			// If a background task has read the file since the start, the first reads get its intact copy in memory.
			eventually(t, "the damage is met", func() bool {
				return len(w.readLogs(n, w.rooms())) > 0 || n.metric("storage_repairs_total") > 0
			})
			lost := w.readLogs(n, w.rooms())
			if len(lost) > hit+1 {
				t.Fatalf("the damage hit %d logs, and %d are lost", hit, len(lost))
			}
			eventually(t, "a metric shows the damage", func() bool { return n.metric("storage_damaged_files") > 0 })
			followAdvice(n, w, lost)
		})
	}
}

func TestDamageUnderARunningMember(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	members := newCluster(t)
	w := fill(members...)
	victim, healthy, away := members[0], members[1], members[2]
	expectWholeCopy(victim, w)
	away.stop(false)
	zeroFirstPage(victim)
	eventually(t, "the check finds the damage", func() bool { return victim.metric("storage_damaged_files") > 0 })
	eventually(t, "the member is not ready", func() bool { return !victim.ready() })
	w.expectQueue(healthy) // it keeps its vote, since the cluster needs it
	startAll(away)
	eventually(t, "the member has fetched its copy again", func() bool {
		return victim.metric("storage_repairs_total") > 0 && victim.metric("storage_damaged_files") == 0 && victim.ready()
	})
	expectWholeCopy(victim, w)
	w.expectLogs(victim, w.rooms())
	w.expectQueue(victim)
}
