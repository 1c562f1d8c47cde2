package natsconn

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/time/rate"

	"github.com/hyroute/hyroute/node/internal/storage/natsfiles"
)

const (
	// waitingSubject is where a member repeats its name while it waits with a damaged copy.
	waitingSubject  = "waiting"
	waitingLifetime = time.Second
	// absenceLimit is how long a damaged member lets another one run alone, in case the third is about to start.
	absenceLimit = 5 * time.Second
)

// prepareCopy makes a member's files safe for NATS to open, by a repair or by setting them all aside.
func (e Embedded) prepareCopy(ctx context.Context, files *FileCheck) error {
	found, err := files.checkStopped()
	if err != nil {
		return err
	}
	chosen, err := files.folder.Chosen()
	if err != nil {
		return err
	}
	if chosen {
		return files.keepCopy(found)
	}
	lost := losses(found)
	if len(lost) == 0 {
		return files.repair(found)
	}
	available, err := e.awaitSources(ctx, files, lost)
	if err != nil {
		return err
	}
	if available {
		return files.discardCopy(damagedFile(lost[0].String()))
	}
	return files.repair(found)
}

// awaitSources waits until both other members serve, so that this one can give up its damaged copy. It returns false
// if the member must first start with what it has, because another one waits too or stays away, and the third needs a
// second vote. That is safe only with intact Raft logs, which keep it from voting for a member that lacks confirmed
// entries.
func (e Embedded) awaitSources(ctx context.Context, files *FileCheck, lost []natsfiles.Damage) (bool, error) {
	for _, d := range lost {
		e.logger().Error("a stored file is damaged", "file", d.File, "cause", d.Cause)
	}
	mayVote := !slices.ContainsFunc(lost, natsfiles.Damage.InRaftLog)
	available := false
	err := e.withProbe(func(j joinCheck, others *survey) error {
		waiting, err := newWaitingMembers(j.node, e.Name)
		if err != nil {
			return err
		}
		start := time.Now()
		aloneSince := start
		report := rate.Sometimes{Interval: reportInterval}
		for ctx.Err() == nil {
			if err := others.update(ctx); err != nil {
				return err
			}
			count, err := waiting.update()
			if err != nil {
				return err
			}
			serving := others.allServing()
			noSource := count == clusterSize-1
			if others.storing() == clusterSize-1 {
				noSource = allDamaged(askMembers(ctx, j.node, slices.Collect(maps.Keys(others.members()))))
			}
			storing := others.storing()
			if storing != 1 {
				aloneSince = time.Now()
			}
			anotherWaits := count == 1 && storing > 0
			needed := anotherWaits || time.Since(aloneSince) > absenceLimit
			switch {
			case noSource:
				report.Do(func() { files.reportAllDamaged(damagedFile(lost[0].String())) })
			case serving, needed && mayVote:
				available = serving
				return nil
			case time.Since(start) > reportInterval:
				report.Do(func() { files.reportWaiting(lost[0], anotherWaits) })
			}
		}
		return ctx.Err()
	})
	return available, err
}

const twoDamagedAdvice = "restore a backup of all three, or move both damaged folders away and lose what only they have"

func (c *FileCheck) reportWaiting(d natsfiles.Damage, anotherWaits bool) {
	advice := "start any that is down"
	if anotherWaits {
		advice = "another one waits too, so " + twoDamagedAdvice
	}
	c.logger.Error("waiting for both other members, to replace this member's damaged copy; "+advice+
		" (docs/cluster.md#a-damaged-member)", "file", d.File)
}

// reportAllDamaged names the ways out. Each loses data, so an operator must choose.
func (c *FileCheck) reportAllDamaged(cause error) {
	c.logger.Error("all three copies are damaged; restore a backup of all three, or keep one copy without its damaged "+
		"records: create this file on one member, and restart it (docs/cluster.md#a-damaged-member)",
		"file", c.folder.ChoicePath(), "cause", cause)
}

// waitingMembers finds out which other members are in awaitSources.
type waitingMembers struct {
	conn  *Conn
	self  string
	inbox *nats.Subscription
	heard map[string]time.Time
}

func newWaitingMembers(conn *Conn, self string) (*waitingMembers, error) {
	inbox, err := conn.NATS.SubscribeSync(conn.Subject(waitingSubject))
	return &waitingMembers{conn, self, inbox, map[string]time.Time{}}, err
}

// update announces this member, and returns how many others have lately done the same.
func (w *waitingMembers) update() (int, error) {
	for m, err := w.inbox.NextMsg(0); err == nil; m, err = w.inbox.NextMsg(0) {
		w.heard[string(m.Data)] = time.Now()
	}
	maps.DeleteFunc(w.heard, func(name string, at time.Time) bool {
		return name == w.self || time.Since(at) > waitingLifetime
	})
	return len(w.heard), w.conn.NATS.Publish(w.inbox.Subject, []byte(w.self))
}
