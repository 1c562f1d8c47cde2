package parallel

import (
	"encoding/json"
	"os"
	"slices"
	"testing"
	"time"
)

// The TypeScript client passes the same cases. Rates are in bytes per ms, and each case lasts a minute.
func TestTrials(t *testing.T) {
	text, err := os.ReadFile("testdata/trials.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases []struct {
		Name       string
		Each, Link int // the rates of one connection and of the whole link
		SlowFor    int // ms at the start with a third of the rate
		Limit      int
		Most       int // further connections are closed as soon as they open
		Counts     []int
	}
	if err := json.Unmarshal(text, &cases); err != nil {
		t.Fatal(err)
	}
	for _, c := range cases {
		var trials Trials
		trials.Begin(time.UnixMilli(0))
		triedAtFirst := trials.Trying()
		counts := []int{1}
		for now := 50; now <= 60_000; now += 50 {
			count := counts[len(counts)-1]
			rate := min(max(count-1, 1)*c.Each, c.Link)
			if now <= c.SlowFor {
				rate /= 3
			}
			trials.Moved(50 * rate)
			wanted := trials.Wanted(count, c.Limit, time.UnixMilli(int64(now)))
			if c.Most > 0 {
				wanted = min(wanted, c.Most)
			}
			counts = slices.Compact(append(counts, wanted))
		}
		if !triedAtFirst || trials.Trying() {
			t.Errorf("%s: trying at first %v, and at the end %v", c.Name, triedAtFirst, trials.Trying())
		}
		if !slices.Equal(counts, c.Counts) {
			t.Errorf("%s: got %v connections in turn, want %v", c.Name, counts, c.Counts)
		}
	}
}
