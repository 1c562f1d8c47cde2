package outagetest

import (
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
)

// texts collects what handlers get.
type texts struct {
	mu  sync.Mutex
	all []string
}

func (x *texts) add(d *host.Delivered) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.all = append(x.all, d.Text())
	return nil
}

func (x *texts) expect(t *testing.T, what string, want ...string) {
	t.Helper()
	x.mu.Lock()
	defer x.mu.Unlock()
	if got := slices.Sorted(slices.Values(x.all)); !slices.Equal(got, want) {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func TestOneAttemptRunsNoJobTwice(t *testing.T) {
	t.Run("with dead letters", func(t *testing.T) { loseWorker(t, "queue:///dead", "0", "1", "2") })
	t.Run("without", func(t *testing.T) { loseWorker(t, "discard") })
}

func loseWorker(t *testing.T, deadLetter string, wantDead ...string) {
	synctest.Test(t, func(t *testing.T) {
		node := startConfigured(t, "addressSettings: [{match: jobs, maxDeliveryAttempts: 1, deadLetter: '"+deadLetter+"'}]")
		me := node.Connect(host.Options{})
		for n := range 5 {
			testbed.Check(t, me.Queue("jobs").Send(t.Context(), strconv.Itoa(n)))
		}
		var begun, later, dead texts
		worker, router := node.ConnectRouted(host.Options{})
		_, err := worker.Queue("jobs").Consume(t.Context(), func(d *host.Delivered) error {
			err := begun.add(d)
			<-t.Context().Done()
			return err
		}, host.ConsumeOptions{Concurrency: 3})
		testbed.Check(t, err)
		time.Sleep(100 * time.Millisecond)
		router.PointAt(unreachable)
		router.Cut()

		_, err = me.Queue("jobs").Consume(t.Context(), later.add)
		testbed.Check(t, err)
		_, err = me.Queue("dead").Consume(t.Context(), dead.add)
		testbed.Check(t, err)
		time.Sleep(time.Minute)
		begun.expect(t, "the lost worker", "0", "1", "2")
		dead.expect(t, "the dead letters", wantDead...)
		later.expect(t, "the next worker", "3", "4")
	})
}
