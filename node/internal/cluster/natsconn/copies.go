package natsconn

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/nats-io/nats.go"
)

// copySubject, followed by a member's peer id, is where that member answers with a copyReport.
const copySubject = "copy."

// A copyReport is what a member says about its copy of the data.
type copyReport struct {
	Current bool                   `json:"current"` // all its replicas follow their leaders
	Damaged bool                   `json:"damaged"` // it has bad files, or lacks messages
	Streams map[string]streamCount `json:"streams"`
}

// A streamCount is the content of a replica at one moment.
type streamCount struct {
	Messages uint64 `json:"messages"`
	Last     uint64 `json:"last"`
	// The content has all Raft entries up to Applied, and none beyond Committed.
	Applied   uint64 `json:"applied"`
	Committed uint64 `json:"committed"`

	journal bool // see natsfiles.IsJournal
}

// lacking returns a lower bound for the number of messages that the other replica has and this one has lost. The other
// replica must have applied all that this one has, or it may still hold messages that were deleted since.
func (own streamCount) lacking(other streamCount) uint64 {
	newer := other.Last - min(own.Last, other.Last)
	return other.Messages - min(own.Messages+newer, other.Messages)
}

// A countCheck finds out whether one replica lacks messages. NATS treats a lost file as deleted messages, so a replica
// with a gap still follows its leader.
type countCheck struct {
	own      *streamCount // this member's count, kept until the others have applied as much
	compared bool         // there has been a result
	lacking  uint64       // missing messages in the last result
	repeated bool         // the last two results both found missing messages
}

// observe compares this member's count with the counts that the others reported afterwards. A replica lacks messages
// only if it has fewer than all others, since one of them may have kept deleted messages. In the journal, each purge
// removes those, so one fuller replica is proof.
func (c *countCheck) observe(own streamCount, others []streamCount) {
	if c.own == nil {
		c.own = &own
	}
	var lacks []uint64
	for _, other := range others {
		if other.Applied >= c.own.Committed {
			lacks = append(lacks, c.own.lacking(other))
		}
	}
	if len(lacks) == 0 && len(others) > 0 {
		return
	}
	lacking := uint64(0)
	if len(lacks) > 0 {
		lacking = slices.Min(lacks)
	}
	if len(lacks) > 0 && own.journal {
		lacking = slices.Max(lacks)
	} else if lacking > 0 && len(lacks) < len(others) {
		return
	}
	*c = countCheck{compared: true, lacking: lacking, repeated: lacking > 0 && c.lacking > 0}
}

// counts returns the content of the replicas that can be compared.
func counts(local map[string]replica) map[string]streamCount {
	streams := map[string]streamCount{}
	for name, own := range local {
		if own.following && !own.expires {
			streams[name] = own.count
		}
	}
	return streams
}

// Serve answers the other members' questions about this member's copy, until Conn closes.
func (r *Replicas) Serve() error {
	_, err := r.Conn.NATS.Subscribe(r.Conn.Subject(copySubject+r.Server.peerID()), func(question *nats.Msg) {
		status := r.Status()
		report := copyReport{Current: status.following, Damaged: r.Server.files.err() != nil}
		report.Streams = counts(r.Server.localReplicas())
		answer, _ := json.Marshal(report) // a copyReport always encodes
		_ = question.Respond(answer)      // the other member asks again
	})
	return err
}

// askMembers returns the reports of the members that answer, by peer id.
func askMembers(ctx context.Context, conn *Conn, ids []string) map[string]copyReport {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	var mu sync.Mutex
	var group sync.WaitGroup
	reports := map[string]copyReport{}
	for _, id := range ids {
		group.Go(func() {
			var report copyReport
			answer, err := conn.NATS.RequestWithContext(ctx, conn.Subject(copySubject+id), nil)
			if err != nil || json.Unmarshal(answer.Data, &report) != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			reports[id] = report
		})
	}
	group.Wait()
	return reports
}

// countChecks holds the countCheck of each of a member's streams, by name.
type countChecks map[string]*countCheck

// observe compares the replicas that can be compared, and forgets the others. A damaged member vouches for nothing.
func (checks countChecks) observe(own map[string]streamCount, reports map[string]copyReport) {
	maps.DeleteFunc(checks, func(name string, _ *countCheck) bool {
		_, comparable := own[name]
		return !comparable
	})
	for name, count := range own {
		var others []streamCount
		for _, report := range reports {
			if other, ok := report.Streams[name]; ok && !report.Damaged {
				others = append(others, other)
			}
		}
		if checks[name] == nil {
			checks[name] = &countCheck{}
		}
		checks[name].observe(count, others)
	}
}

// passed reports whether every replica was compared, and lacked nothing.
func (checks countChecks) passed() bool {
	for _, c := range checks {
		if !c.compared || c.lacking > 0 {
			return false
		}
	}
	return true
}

// reportLosses calls report for each replica that has lacked messages twice in a row.
func (checks countChecks) reportLosses(report func(cause, stream string)) {
	for _, name := range slices.Sorted(maps.Keys(checks)) {
		if c := checks[name]; c.repeated {
			report(fmt.Sprintf("this member's copy of %s lacks %d messages that the others have", name, c.lacking), name)
		}
	}
}

// mayFetchAgain reports whether the member with this peer id may discard its copy. Both others must be current, so that
// the cluster keeps working meanwhile, and one must be undamaged. Of two damaged members, the lower id goes first.
func mayFetchAgain(id string, reports map[string]copyReport) bool {
	whole := 0
	for other, report := range reports {
		if !report.Current || report.Damaged && other < id {
			return false
		}
		if !report.Damaged {
			whole++
		}
	}
	return len(reports) == clusterSize-1 && whole > 0
}

// allDamaged reports whether both other members say that their copies are damaged.
func allDamaged(reports map[string]copyReport) bool {
	return bothOthers(reports, func(report copyReport) bool { return report.Damaged })
}

func anyDamaged(reports map[string]copyReport) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(reports)), func(r copyReport) bool { return r.Damaged })
}

// allWhole reports whether both other members say that their copies are current and undamaged.
func allWhole(reports map[string]copyReport) bool {
	return bothOthers(reports, func(report copyReport) bool { return report.Current && !report.Damaged })
}

func bothOthers(reports map[string]copyReport, test func(copyReport) bool) bool {
	count := 0
	for _, report := range reports {
		if test(report) {
			count++
		}
	}
	return count == clusterSize-1
}
