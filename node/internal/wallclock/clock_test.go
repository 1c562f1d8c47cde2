package wallclock

import (
	"bytes"
	"context"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

const year = 365 * 24 * time.Hour

// A machine has a system clock, a file, and one run of a node at a time.
type machine struct {
	*Recorder
	now     time.Time
	stepped time.Duration
	file    []byte
	log     strings.Builder
}

func newMachine() *machine {
	m := &machine{now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	m.boot(0)
	return m
}

func (m *machine) ReadClock() ([]byte, error) {
	if m.file == nil {
		return nil, fs.ErrNotExist
	}
	return m.file, nil
}

func (m *machine) WriteClock(content []byte) error {
	m.file = content
	return nil
}

// boot starts a run, with a clock that differs by change from that at the end of the last one.
func (m *machine) boot(change time.Duration) {
	m.now = m.now.Add(change)
	clock := New(func() (time.Time, time.Duration) { return m.now, m.stepped })
	m.Recorder = &Recorder{Clock: clock, File: m, Logger: slog.New(slog.NewTextHandler(&m.log, nil))}
	m.Load()
	m.record(true)
}

func (m *machine) pass(d time.Duration) {
	m.now = m.now.Add(d)
	m.record(true)
}

func (m *machine) step(by time.Duration) {
	m.now = m.now.Add(by)
	m.stepped += by
	m.record(false)
}

func TestAgeOfAStoredTime(t *testing.T) {
	for name, story := range map[string]func(*machine) (stored time.Time){
		"downtime counts": func(m *machine) time.Time {
			defer m.boot(time.Hour)
			return m.now
		},
		"an old clock is corrected": func(m *machine) time.Time {
			m.boot(-year)
			stored := m.now
			m.pass(time.Hour / 2)
			m.step(year)
			m.boot(time.Hour / 2)
			return stored
		},
		"an old clock is corrected between two runs": func(m *machine) time.Time {
			m.boot(-year)
			stored := m.now
			m.pass(time.Hour / 2)
			m.boot(0)
			m.boot(year)
			m.pass(time.Hour / 2)
			return stored
		},
		"the time is from before the old clock": func(m *machine) time.Time {
			stored := m.now
			m.boot(-year)
			m.step(year + time.Hour)
			return stored
		},
		"the clock goes wrong": func(m *machine) time.Time {
			stored := m.now
			m.step(year)
			m.boot(time.Hour)
			return stored
		},
		"a wrong step is partly undone": func(m *machine) time.Time {
			stored := m.now
			m.step(year)
			m.pass(time.Hour)
			m.step(-year * 3 / 4)
			return stored
		},
		"a wrong step is undone between two runs": func(m *machine) time.Time {
			stored := m.now
			m.step(year)
			m.boot(time.Hour - year)
			return stored
		},
		"every run begins at the same old date": func(m *machine) (stored time.Time) {
			for run := range 2 * maxSteps {
				m.boot(time.Unix(1000, 0).Sub(m.now))
				stored = m.now
				m.step(50*year + time.Duration(run)*24*time.Hour)
				m.pass(time.Hour)
			}
			return stored
		},
	} {
		m := newMachine()
		stored := story(m)
		if age := m.Clock.Since(stored); age != time.Hour {
			t.Errorf("%s: the age is %v, want an hour", name, age)
		}
	}
}

func TestForwardStepsNeverAgeAnything(t *testing.T) {
	for seed := range tier.EachSeed(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		m := newMachine()
		stored := map[time.Time]time.Duration{} // with the real time that had elapsed
		var elapsed time.Duration
		for range maxSteps {
			d := time.Second << random.IntN(25)
			switch random.IntN(3) {
			case 0:
				m.step(d)
			case 1:
				m.boot(d)
				elapsed += d
			default:
				m.pass(d)
				elapsed += d
			}
			stored[m.now] = elapsed
			for at, then := range stored {
				if age := m.Clock.Since(at); age != elapsed-then {
					t.Fatalf("seed %d: the age is %v, want %v", seed, age, elapsed-then)
				}
			}
		}
	}
}

func TestDeadlines(t *testing.T) {
	m := newMachine()
	before := m.now
	m.step(2 * time.Hour)
	after := m.now
	for name, c := range map[string]struct {
		got  time.Time
		left time.Duration
	}{
		"passed by the step":          {m.Clock.Deadline(before.Add(time.Hour), before), time.Hour},
		"beyond the step":             {m.Clock.Deadline(before.Add(3*time.Hour), before), 3 * time.Hour},
		"set after the step":          {m.Clock.Deadline(after.Add(time.Hour), after), time.Hour},
		"already expired":             {m.Clock.Deadline(before, before.Add(-time.Hour)), 0},
		"undated, passed by the step": {m.Clock.UndatedDeadline(before.Add(time.Hour)), time.Hour},
		"undated, beyond the step":    {m.Clock.UndatedDeadline(after.Add(time.Hour)), time.Hour},
	} {
		if left := c.got.Sub(m.now); left != c.left {
			t.Errorf("%s: %v are left, want %v", name, left, c.left)
		}
	}
	if none := m.Clock.Deadline(time.Time{}, before); !none.IsZero() {
		t.Errorf("no deadline became %v", none)
	}
}

func TestARestoredDeadlineIsMonotonicUnlessTheClockIsBehind(t *testing.T) {
	clock := New(System)
	stored := time.Now().Round(0)
	deadline := stored.Add(2 * time.Hour)
	if got := clock.Deadline(deadline, stored); !monotonic(got) || !got.Equal(deadline) {
		t.Errorf("got %v, want %v with a monotonic reading", got, deadline)
	}
	if got := clock.Deadline(deadline, stored.Add(time.Hour)); got != deadline {
		t.Errorf("got %v, want %v", got, deadline)
	}
}

func TestADamagedRecordIsIgnored(t *testing.T) {
	m := newMachine()
	stored := m.now
	m.step(time.Hour)
	m.file = bytes.Replace(m.file, []byte(`"by":3`), []byte(`"by":2`), 1)
	m.boot(0)
	if age := m.Clock.Since(stored); age != time.Hour || !strings.Contains(m.log.String(), "checksum") {
		t.Errorf("the age is %v, and the log is %s", age, &m.log)
	}
}

func TestAStepJustBeforeTheShutdownIsRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine()
		stored := m.now
		ctx, stop := context.WithCancel(t.Context())
		go m.Run(ctx)
		synctest.Wait()
		m.now = m.now.Add(year)
		m.stepped = year
		stop()
		synctest.Wait()
		m.boot(0)
		if age := m.Clock.Since(stored); age != 0 || !strings.Contains(m.log.String(), "clock was stepped") {
			t.Errorf("the age is %v, and the log is %s", age, &m.log)
		}
	})
}
