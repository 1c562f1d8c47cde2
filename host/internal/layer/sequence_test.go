package layer

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/pacing"
)

// web/test/unit/sequence.test.ts has the same cases.

// A busyPort records what is sent. Its socket always moves a backlog.
type busyPort struct {
	Port
	lanes   Lanes
	flushes *Flushes

	mu   sync.Mutex
	sent []sentMessage
}

type sentMessage struct {
	Outgoing
	done func(error)
}

func (p *busyPort) Lanes() *Lanes             { return &p.lanes }
func (p *busyPort) Flushes() *Flushes         { return p.flushes }
func (p *busyPort) Now() time.Time            { return time.Now() }
func (p *busyPort) Node() Node                { return Node{} }
func (p *busyPort) Progress() pacing.Progress { return pacing.Progress{MovedAt: time.Now()} }

func (p *busyPort) After(delay time.Duration, callback func()) func() {
	timer := time.AfterFunc(delay, callback)
	return func() { timer.Stop() }
}

func (p *busyPort) Send(m Outgoing, done func(error)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sent = append(p.sent, sentMessage{m, done})
}

func (p *busyPort) Request(_ context.Context, m Outgoing) func() (*Incoming, error) {
	p.Send(m, nil)
	return func() (*Incoming, error) { return nil, nil }
}

func sized(size int) Outgoing {
	return Outgoing{To: "hyperty://d/destinations/rooms", Body: make([]byte, size), RelayOnly: true}
}

func (p *busyPort) post(f *Sequence, size int) { f.Send(p, sized(size), func(error) {}) }

func (p *busyPort) expect(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()
	var lanes []string
	for _, m := range p.sent {
		lanes = append(lanes, m.Lane)
	}
	if !slices.Equal(lanes, want) {
		t.Fatalf("the lanes are %q, want %q", lanes, want)
	}
}

const lane1, lane2 = "hyroute.upload-1", "hyroute.upload-2"

func TestASequenceChangesItsLaneOnlyBehindWhatHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &busyPort{flushes: NewFlushes(time.Now)}
		var f Sequence
		for _, size := range []int{10, 20_000, 10} {
			p.post(&f, size)
		}
		p.expect(t, "")
		p.sent[0].Left(true)
		p.expect(t, "", lane1, lane1)
		for _, m := range p.sent {
			m.done(nil)
		}
		if len(p.lanes.loads) > 0 {
			t.Error("an idle peer is still counted")
		}
		p.post(&f, 10)
		p.expect(t, "", lane1, lane1, "")
	})
}

func TestSequencesShareTheDefaultLaneUpToALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &busyPort{flushes: NewFlushes(time.Now)}
		for _, size := range []int{500, 500, 500, 500, 300} {
			p.post(new(Sequence), size)
		}
		p.expect(t, "", "", lane1, lane2, "")
	})
}

func TestAHeldRequestFailsAtItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &busyPort{flushes: NewFlushes(time.Now)}
		var f Sequence
		p.post(&f, 10)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := f.Request(ctx, p, sized(20_000))(); ErrorOf(err).Code != Expired {
			t.Errorf("the request has ended with %v", err)
		}
		p.sent[0].done(nil)
	})
}

func TestRetriesBuyAFlushNoTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &busyPort{flushes: NewFlushes(time.Now)}
		ctx, cancel := WithFlushTimeout(t.Context(), p)
		defer cancel(nil)
		for i := range maxFailedUploads {
			p.post(new(Sequence), 20_000)
			time.Sleep(time.Minute)
			if ctx.Err() != nil {
				t.Fatalf("the flush has ended during upload %d", i)
			}
			p.sent[i].done(errors.New("refused"))
		}
		time.Sleep(flushTimeout + time.Millisecond)
		if ctx.Err() == nil {
			t.Error("the flush goes on")
		}
	})
}
