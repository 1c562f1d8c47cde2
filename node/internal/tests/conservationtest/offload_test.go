package conservationtest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed/logclient"
	"github.com/hyroute/hyroute/internal/testbed/process"
	"github.com/hyroute/hyroute/node/internal/rooms/roomlog"
)

const (
	logIdle = 20 * time.Millisecond
	// crashFile lies beside the data folder, and names a roomlog.Stage. The model test of documents writes it too.
	crashFile = "crash"
	// maxLogSteps ends the wait for a stage that a node without room cannot reach.
	maxLogSteps = 60
)

// offloadEagerly makes the node in this process offload each log at once, and kill itself at the stage in crashFile.
// It renames the file to show that.
func offloadEagerly(data string) {
	file := filepath.Join(filepath.Dir(data), crashFile)
	roomlog.DefaultPolicy.Idle = logIdle
	roomlog.DefaultPolicy.Threshold = 0
	roomlog.DefaultPolicy.Observe = func(stage roomlog.Stage) {
		if wanted, _ := os.ReadFile(file); string(wanted) == string(stage) {
			if os.Rename(file, file+".done") != nil { // another goroutine was first, or the test has taken it back
				return
			}
			time.Sleep(rand.N(20*time.Millisecond) - 10*time.Millisecond) // the other goroutines may get further
			must(0, must(os.FindProcess(os.Getpid())).Kill())
			select {}
		}
	}
}

// printStages answers the command "stages", for the model test of documents.
func printStages() { fmt.Println(strings.Trim(fmt.Sprint(roomlog.Stages), "[]")) }

// closedLog is a seed's log that nobody keeps open.
type closedLog struct {
	items     []string // the snapshot, if any, and the entries
	appends   int
	end       roomwire.LogPosition
	unsettled func(context.Context, logclient.Client) error // a write that the node has not answered
}

// killWhileMovingLogs has all seeds use their logs, until the node kills itself at a stage.
func (n *node) killWhileMovingLogs(runs []*run, turn int) {
	if n.disk > 0 || *binary != "" {
		return
	}
	stage, file := roomlog.Stages[turn%len(roomlog.Stages)], filepath.Join(n.data, crashFile)
	defer os.Remove(file)
	defer os.Remove(file + ".done")
	n.useLogs(runs, func(ctx context.Context, c logclient.Client, r *run) {
		for step := 0; step < maxLogSteps && ctx.Err() == nil; step++ {
			if step == 3 && r == runs[0] { // by now there are logs to lose
				must(0, os.WriteFile(file, []byte(stage), 0o600))
			}
			r.logStep(ctx, c)
			time.Sleep(time.Duration(r.IntN(4)) * logIdle)
		}
	})
	if _, err := os.Stat(file + ".done"); err == nil {
		runs[0].tally["killed at "+string(stage)]++
	} else {
		runs[0].tally["stages not reached"]++
	}
}

// checkLogs reads what the seeds' logs have in the end. It reads one at a time, because all the answers together can
// exceed what the smallest node lets one client hold.
func (n *node) checkLogs(runs []*run) {
	if n.disk > 0 || *binary != "" {
		return
	}
	var reading sync.Mutex
	n.useLogs(runs, func(ctx context.Context, c logclient.Client, r *run) {
		reading.Lock()
		defer reading.Unlock()
		r.settleLog(ctx, c)
		answered := r.compareLog(ctx, c)
		if !answered {
			panic("the node does not let the log be read")
		}
	})
}

// useLogs ends ctx when the node has died.
func (n *node) useLogs(runs []*run, use func(context.Context, logclient.Client, *run)) {
	ctx, cancel := context.WithCancel(context.Background())
	var watcher, users sync.WaitGroup
	watcher.Go(func() {
		for !errors.Is(n.Await(ctx, "its end", func() bool { return false }), process.ErrExited) && ctx.Err() == nil {
		}
		cancel()
	})
	defer watcher.Wait()
	defer cancel()
	c, err := logclient.Connect(ctx, n.URL())
	for _, r := range runs {
		users.Go(func() { r.try(func() { use(ctx, must(c, err), r) }) })
	}
	if users.Wait(); err == nil {
		go c.Close() // it would wait for a node that is dead
	}
}

func (r *run) logStep(ctx context.Context, c logclient.Client) {
	if r.settleLog(ctx, c); r.closed.unsettled != nil {
		return
	}
	l, room := &r.closed, r.prefix+".closed"
	text := fmt.Sprint(r.next(), strings.Repeat("x", pick(r, 10, 10, 2000, 2000, 20_000)))
	switch n := r.IntN(100); {
	case n < 55 || len(l.items) == 0:
		r.logf("an entry of %d bytes is appended to the closed log", len(text))
		l.unsettled = func(ctx context.Context, c logclient.Client) error {
			a, err := c.Append(ctx, room, l.appends+1, text)
			if err == nil {
				l.items, l.appends, l.end = append(l.items, text), l.appends+1, a.LogPosition
			}
			return err
		}
	case n < 70:
		r.logf("a snapshot of %d bytes replaces the closed log up to %v", len(text), l.end)
		q := roomwire.LogRequest{Do: roomwire.LogSnapshot, Room: room, LogPosition: l.end, Size: len(text)}
		q.Snapshot = uint64(r.next())
		l.unsettled = func(ctx context.Context, c logclient.Client) error {
			a, _, err := c.Ask(ctx, q, []byte(text))
			if a.Replaced {
				l.items = []string{text}
			}
			return err
		}
	case n < 75:
		r.logf("the closed log is deleted")
		l.unsettled = func(ctx context.Context, c logclient.Client) error {
			_, _, err := c.Ask(ctx, roomwire.LogRequest{Do: roomwire.LogDelete, Room: room}, nil)
			if err == nil {
				l.items = nil
			}
			return err
		}
	default:
		r.compareLog(ctx, c)
	}
	r.settleLog(ctx, c)
}

// settleLog repeats a write until the node confirms it, as after a crash it may or may not have it.
func (r *run) settleLog(ctx context.Context, c logclient.Client) {
	if l := &r.closed; l.unsettled != nil && r.answered(ctx, l.unsettled(ctx, c)) {
		l.unsettled = nil
		r.tally["writes to closed logs"]++
	}
}

func (r *run) compareLog(ctx context.Context, c logclient.Client) bool {
	got, err := c.Read(ctx, r.prefix+".closed")
	if !r.answered(ctx, err) {
		return false
	} else if !slices.Equal(got, r.closed.items) {
		panic(fmt.Sprintf("LOST or changed: the closed log has %.6q, not %.6q", got, r.closed.items))
	}
	r.tally["reads of closed logs"]++
	return true
}

// answered allows only the node's death and a short budget as failures.
func (r *run) answered(ctx context.Context, err error) bool {
	if reason := logclient.Refusal(err); reason == "memory-limit" && !r.node.roomy ||
		err != nil && ctx.Err() != nil && (reason == "" || reason == "unavailable") {
		return false
	}
	must(0, err)
	return true
}

// missedStages lists those at which no node was killed.
func missedStages(total map[string]int) []roomlog.Stage {
	return slices.DeleteFunc(slices.Clone(roomlog.Stages), func(s roomlog.Stage) bool {
		return total["killed at "+string(s)] > 0
	})
}
