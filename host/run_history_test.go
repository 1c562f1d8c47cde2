package host

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
)

// A run draws incarnations from its beginning plus its age, so the next must begin in a later tick than that.
func TestEachRunBeginsAfterAllOfTheFormerOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, random := runHistory{last: map[address.Address]uint64{}}, rand.New(rand.NewPCG(1, 1))
		var url address.Address
		var latest uint64
		for run := range 500 {
			begun := l.begin(url, time.Now)
			if begun/incarnationTick <= latest/incarnationTick || begun != wallOf(time.Now()) {
				t.Fatalf("run %d begins with %d at %d, and the former one reached %d", run, begun, wallOf(time.Now()), latest)
			}
			age := random.Uint64N(1 + 100*random.Uint64N(2))
			time.Sleep(time.Duration(age) * time.Millisecond)
			l.end(url, wallOf(time.Now()))
			latest = begun + age
		}
	})
}
