// Package outagetest checks each cell of the manual's table of outages against Go clients and a whole node.
package outagetest

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// An outage is what happens while the receiver is offline.
type outage struct {
	lasts   time.Duration
	restart bool // needs storage, and NATS cannot run in a bubble, so such an outage takes real time
}

var outages = map[string]outage{
	"3 s offline":       {lasts: 3 * time.Second},
	"A minute":          {lasts: time.Minute},
	"An hour":           {lasts: time.Hour},
	"The node restarts": {restart: true},
}

func TestOutagesMatchTheManual(t *testing.T) {
	tier.Integration(t)
	eachCell(t, false, func(t *testing.T, w way, o outage, want string) {
		synctest.Test(t, func(t *testing.T) {
			r := play(t, w, o)
			time.Sleep(time.Minute) // a duplicate or a late warning would show now
			if got := r.outcome(); got != want {
				t.Errorf("got %q, but the manual says %q", got, want)
			}
		})
	})
}

func TestRestartsMatchTheManual(t *testing.T) {
	tier.Integration(t)
	eachCell(t, true, func(t *testing.T, w way, o outage, want string) {
		t.Parallel()
		r := play(t, w, o)
		t.Logf("the outcome so far: %s", r.outcome())
		testbed.Eventually(t, "the outcome is: "+want, func() bool { return r.outcome() == want })
	})
}

// eachCell runs a subtest for each cell of the column with a restart, or of the others.
func eachCell(t *testing.T, restart bool, check func(t *testing.T, w way, o outage, want string)) {
	table := readTable(t)
	if len(table) != len(ways)+1 || len(table[0]) != len(outages)+1 {
		t.Fatalf("want a table of %d ways and %d outages, got %q", len(ways), len(outages), table)
	}
	for _, row := range table[1:] {
		for i, heading := range table[0][1:] {
			w, knownWay := ways[row[0]]
			o, knownOutage := outages[heading]
			if !knownWay || !knownOutage {
				t.Fatalf("no test plays the row %q in the column %q", row[0], heading)
			}
			if o.restart == restart {
				t.Run(row[0]+"/"+heading, func(t *testing.T) { check(t, w, o, row[i+1]) })
			}
		}
	}
}

func readTable(t *testing.T) (rows [][]string) {
	page, err := os.ReadFile("../../../../docs/guarantees.md")
	testbed.Check(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Outages\n")
	section, _, _ = strings.Cut(section, "\n#")
	for line := range strings.Lines(section) {
		if strings.HasPrefix(line, "| ") {
			rows = append(rows, strings.Split(strings.Trim(line, "| \r\n"), " | "))
		}
	}
	return rows
}
