package pacing

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"
)

var update = flag.Bool("update", false, "rewrite testdata/traces.txt")

// sharedSeed has others' queue, which first stands and then varies.
const sharedSeed = 6

// trace plays bursts, pauses, stalls and changes of the link. Each line has a call of web/src/transport/meter.ts with
// its time and argument; then the limit, the round trip, the last mark, whether the link is full, and whether it moved.
func trace(seed uint64) string {
	random := rand.New(rand.NewPCG(seed, 0))
	l := &link{now: time.Unix(1e9, 0)}
	var lines strings.Builder
	record := func(call string, argument int) {
		if l.MarkDue() {
			l.mark()
		}
		p := l.Progress()
		fmt.Fprintln(&lines, call, l.ms(l.now), argument, p.Limit, p.RoundTrip.Milliseconds(), l.lastMark, l.Full(),
			p.MovedAt.Equal(l.now))
	}
	steps := 200
	if seed == sharedSeed {
		steps = 500
	}
	for step := range steps {
		if step%100 == 0 {
			l.rate = SlowestRate << random.IntN(9)
			l.roundTrip = time.Duration(random.IntN(300+12*step)) * time.Millisecond
		}
		if seed == sharedSeed {
			l.rate = 125_000
			l.roundTrip = time.Duration(min(step, 1)*900+step/300*random.IntN(4000)) * time.Millisecond
		}
		switch draw := random.IntN(30); {
		case step == 0:
			l.Enforce()
			l.mark()
			record("mark", 0)
		case draw == 0:
			l.now = l.now.Add(time.Duration(random.IntN(8000)) * time.Millisecond)
		case draw < 3 && l.AwaitsEcho():
			l.now = l.now.Add(100 * time.Millisecond)
			l.Heard(l.now)
			record("heard", 0)
		case draw < 5:
			if l.Unwatched(l.now) {
				l.mark()
			}
			record("answered", 0)
		case l.Full() || l.AwaitsEcho() && !l.echoes[0].at.After(l.now):
			id := l.echoes[0].id
			l.awaitEcho()
			record("echoed", int(id))
		default:
			size := 1 + random.IntN(2*l.Progress().PacketSize())
			l.Sent(l.now, size)
			l.carry(size)
			record("sent", size)
		}
	}
	return lines.String()
}

func TestTracesAreCurrent(t *testing.T) {
	const file = "testdata/traces.txt"
	var traces []byte
	for seed := range uint64(sharedSeed + 1) {
		traces = fmt.Appendf(traces, "seed %d\n%s\n", seed, trace(seed))
	}
	if *update {
		if err := os.WriteFile(file, traces, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	stored, err := os.ReadFile(file)
	if string(stored) != string(traces) {
		t.Errorf("%s differs (%v): run this test with -update, and change the TypeScript meter alike", file, err)
	}
}
