package paging

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
)

// A table is what a listing reads. Its summary is the time of the reading.
type table struct {
	rows     map[string]bool
	readings int
}

func (x *table) collect(add func(string, string)) (time.Time, error) {
	x.readings++
	for key := range x.rows {
		add(key, key)
	}
	return time.Now(), nil
}

// A reader goes through a listing, and knows which rows have existed all the time.
type reader struct {
	Query
	began   time.Time
	lasting map[string]bool
	got     []string
}

// Readers take turns while rows come and go, time passes, and the budget is sometimes too small.
func TestPagesListEachLastingRowOnce(t *testing.T) {
	for seed := range tier.EachSeed(200) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			cache := &Cache{Budget: budget.New([]int64{1000, 1 << 30}[random.IntN(2)])}
			x := &table{rows: map[string]bool{}}
			readers := make([]*reader, 1+random.IntN(12))
			for range 400 {
				key := fmt.Sprint(random.IntN(60))
				x.rows[key] = true
				if random.IntN(4) == 0 {
					delete(x.rows, key)
				}
				for _, r := range readers {
					if r != nil && !x.rows[key] {
						delete(r.lasting, key)
					}
				}
				time.Sleep(time.Duration(random.IntN(300)) * time.Millisecond)
				i := random.IntN(len(readers))
				if readers[i] == nil {
					scope := Scope{Listing: fmt.Sprint(random.IntN(len(readers)))}
					readers[i] = &reader{Query{scope, "", 1 + random.IntN(8)}, time.Now(), maps.Clone(x.rows), nil}
				}
				if !readers[i].next(t, seed, cache, x) {
					readers[i] = nil
				}
			}
			time.Sleep(MaxAge)
			synctest.Wait()
			if used := cache.Budget.Used(); used != 0 || len(cache.snapshots) != 0 {
				t.Errorf("seed %d: %d bytes and %d snapshots remain", seed, used, len(cache.snapshots))
			}
		})
	}
}

func (r *reader) next(t *testing.T, seed uint64, cache *Cache, x *table) (more bool) {
	page, _ := Read(cache, r.Query, x.collect)
	if len(page.Rows) > r.Limit || page.Summary.Before(r.began) || time.Since(page.Summary) > MaxAge {
		t.Fatalf("seed %d: %d rows of %v, for %+v", seed, len(page.Rows), page.Summary, r)
	}
	r.got = append(r.got, page.Values()...)
	r.After = page.Next()
	if page.More {
		return true
	}
	if !slices.IsSorted(r.got) || len(slices.Compact(slices.Clone(r.got))) != len(r.got) {
		t.Fatalf("seed %d: out of order or repeated: %v", seed, r.got)
	}
	for key := range r.lasting {
		if !slices.Contains(r.got, key) {
			t.Fatalf("seed %d: %s is missing from %v", seed, key, r.got)
		}
	}
	return false
}

func TestWhatIsCollectedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache := &Cache{Budget: budget.New(1 << 30)}
		x := &table{rows: map[string]bool{}}
		for i := range 1000 {
			x.rows[fmt.Sprint(1000+i)] = true
		}
		read := func(q Query, readings int) Page[string, time.Time] {
			t.Helper()
			page, _ := Read(cache, q, x.collect)
			if x.readings != readings || page.Total != 1000 {
				t.Fatalf("%+v: %d readings and a total of %d", q, x.readings, page.Total)
			}
			return page
		}
		q := Query{Limit: 10}
		q.After = read(q, 1).Next()
		if cache.Budget.Used() != 0 {
			t.Error("a first page was kept")
		}
		for q.After != "" {
			q.After = read(q, 2).Next()
		}
		if cache.Budget.Used() != 0 {
			t.Error("a finished listing was kept")
		}
		read(Query{After: "1100", Limit: 10}, 3)
		read(Query{After: "1100", Limit: 10}, 4) // a poll of one page
		read(Query{Scope{Viewer: &destinations.User{}}, "1200", 10}, 5)
	})
}

func TestLargestFirst(t *testing.T) {
	var keys []string
	for _, figure := range []float64{1e18, 1025, 1024, 1, 0.5, 0.01, 0} {
		keys = append(keys, LargestFirst(figure, "a"), LargestFirst(figure, "b"))
	}
	if !slices.IsSorted(keys) {
		t.Error(keys)
	}
}

func TestOneUserCannotTakeAllSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache := &Cache{Budget: budget.New(1 << 30)}
		x := &table{rows: map[string]bool{"1": true, "2": true, "3": true, "4": true}}
		for i := range maxSnapshots {
			eve := &destinations.User{Name: "eve"} // each token has its own
			_, _ = Read(cache, Query{Scope{eve, fmt.Sprint(i)}, "1", 1}, x.collect)
		}
		x.readings = 0
		ann := Scope{Viewer: &destinations.User{Name: "ann"}}
		for _, after := range []string{"1", "2", "3"} {
			_, _ = Read(cache, Query{ann, after, 1}, x.collect)
		}
		if x.readings != 1 {
			t.Errorf("three pages took %d readings", x.readings)
		}
	})
}
