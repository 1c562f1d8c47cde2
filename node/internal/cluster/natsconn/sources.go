package natsconn

import (
	"context"
	"slices"
	"time"

	"github.com/hyroute/hyroute/node/internal/storage/natsfiles"
)

// crashWait is how long a member waits for the others if a power failure explains its damage. The others may have
// had the same failure, and be waiting too.
const crashWait = 20 * time.Second

// awaitSources waits until both other members serve, so that this one can give up its damaged copy. It returns false
// if the member should instead repair its files, and start with them.
func (e Embedded) awaitSources(ctx context.Context, found []natsfiles.Damage) (available bool, err error) {
	for _, d := range found {
		e.logger().Error("a stored file is damaged", "file", d.File, "cause", d.Cause)
	}
	mustWait := slices.ContainsFunc(found, func(d natsfiles.Damage) bool { return !d.AfterCrash })
	err = e.withProbe(func(_ joinCheck, others *survey) error {
		start := time.Now()
		reported := start
		for ctx.Err() == nil {
			if err := others.update(ctx); err != nil {
				return err
			}
			available = others.allServing()
			if available || !mustWait && time.Since(start) > crashWait {
				return nil
			}
			if time.Since(reported) > reportInterval {
				e.logger().Error("waiting for both other members, to replace this member's damaged copy "+
					"(docs/cluster.md#a-damaged-member)", "file", found[0].File)
				reported = time.Now()
			}
		}
		return ctx.Err()
	})
	return available, err
}
