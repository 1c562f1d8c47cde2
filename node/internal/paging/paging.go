// Package paging cuts listings into pages. Collecting all rows for each page would make a whole listing cost the square
// of its length, so a Cache keeps them briefly for a reader who has asked for a second page.
package paging

import (
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"
	"unsafe"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
)

const (
	// MaxAge is how old the figures of a later page can be.
	MaxAge = 5 * time.Second
	// maxSnapshots bounds the listings that are kept at once. Others are collected for each page.
	maxSnapshots = 64
	// maxPerUser keeps one user from slowing down the listings of all others.
	maxPerUser = 8
)

// A Scope identifies the rows of a listing.
type Scope struct {
	// Viewer is whose permissions filter the rows. A User is replaced when those change, which ends the Scope.
	Viewer *destinations.User
	// Listing names the listing, with all options that choose or order its rows.
	Listing string
}

// A Query asks for one page.
type Query struct {
	Scope
	After string // the key of the previous page's last row; empty for the first page
	Limit int    // at least 1
}

// A Row is a value with its sort key. If the key never changes, a row that exists throughout a listing is on exactly
// one page.
type Row[T any] struct {
	Key   string
	Value T
}

// A Page is a part of a listing. Its rows must not be modified.
type Page[T, Summary any] struct {
	Rows    []Row[T]
	More    bool    // other rows follow
	Total   int     // the rows of all pages
	Summary Summary // as the Collector returned it
}

// Values returns the rows' values. The result is never nil.
func (p Page[T, Summary]) Values() []T {
	values := make([]T, len(p.Rows))
	for i := range p.Rows {
		values[i] = p.Rows[i].Value
	}
	return values
}

// Next returns the After of the following page, or "" if there is none.
func (p Page[T, Summary]) Next() string {
	if !p.More {
		return ""
	}
	return p.Rows[len(p.Rows)-1].Key
}

// A Collector passes all rows of a listing to add, in any order. Keys must be unique and not empty.
type Collector[T, Summary any] func(add func(key string, value T)) (Summary, error)

// LargestFirst returns a key that orders rows by a figure, and those with equal figures by their own key.
func LargestFirst(figure float64, key string) string {
	// The bits of a float that is not negative have the order of its value.
	return fmt.Sprintf("%016x%s", math.MaxUint64-math.Float64bits(max(figure, 0)), key)
}

// A Cache keeps the rest of the listings that are being read. It is safe for concurrent use. The zero value is ready,
// and has no budget.
type Cache struct {
	Budget *budget.Budget

	mu        sync.Mutex
	snapshots map[Scope]*snapshot
}

// A snapshot is the rest of one listing.
type snapshot struct {
	rest   any    // a Page with all later rows; nil while they are being collected
	from   string // the key behind which the rows begin
	latest string // the After of the latest query. A reader who repeats a page wants fresh figures.
	cost   int
	expiry *time.Timer
}

// Read returns a page. The first page of a listing is always fresh, and no later one is older than that.
func Read[T, Summary any](c *Cache, q Query, collect Collector[T, Summary]) (Page[T, Summary], error) {
	if rest, found := c.find(q).(Page[T, Summary]); found {
		return pageOf(c, rest, q), nil
	}
	s := c.replace(q)
	if s == nil {
		rest, err := collectAfter(q.After, q.Limit+1, collect)
		return cut(rest, q), err
	}
	rest, err := collectAfter(q.After, math.MaxInt/2, collect)
	if err != nil {
		c.forget(q.Scope, s)
		return Page[T, Summary]{}, err
	}
	c.fill(q.Scope, s, rest, costOf(rest.Rows))
	return pageOf(c, rest, q), nil
}

// pageOf cuts a page from a snapshot, and frees that at the listing's end.
func pageOf[T, Summary any](c *Cache, rest Page[T, Summary], q Query) Page[T, Summary] {
	page := cut(rest, q)
	if !page.More {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.remove(q.Scope)
	}
	return page
}

func cut[T, Summary any](page Page[T, Summary], q Query) Page[T, Summary] {
	first := sort.Search(len(page.Rows), func(i int) bool { return page.Rows[i].Key > q.After })
	end := min(first+q.Limit, len(page.Rows))
	page.More = end < len(page.Rows)
	page.Rows = page.Rows[first:end]
	return page
}

// collectAfter returns the first rows behind a key, and holds at most twice as many meanwhile.
func collectAfter[T, Summary any](
	after string, count int, collect Collector[T, Summary],
) (page Page[T, Summary], err error) {
	keepFirst := func() {
		slices.SortFunc(page.Rows, func(a, b Row[T]) int { return strings.Compare(a.Key, b.Key) })
		page.Rows = page.Rows[:min(len(page.Rows), count)]
	}
	last := "" // once there are enough rows, the key behind which none is needed
	page.Summary, err = collect(func(key string, value T) {
		page.Total++
		if key <= after || last != "" && key > last {
			return
		}
		page.Rows = append(page.Rows, Row[T]{key, value})
		if len(page.Rows) == 2*count {
			keepFirst()
			last = page.Rows[count-1].Key
		}
	})
	keepFirst()
	return page, err
}

// costOf estimates the memory of rows, whose values repeat the names in their keys.
func costOf[T any](rows []Row[T]) int {
	cost := cap(rows) * int(unsafe.Sizeof(Row[T]{}))
	for i := range rows {
		cost += 3 * len(rows[i].Key)
	}
	return cost
}

// find returns the rest of a listing, if it is kept and serves the query.
func (c *Cache) find(q Query) any {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.snapshots[q.Scope]
	if s == nil || q.After < s.from || q.After == s.latest {
		return nil
	}
	s.latest = q.After
	return s.rest
}

// replace removes a scope's snapshot, and returns an empty one to fill. It returns nil if nothing is to be kept: most
// readers want only the first page.
func (c *Cache) replace(q Query) *snapshot {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(q.Scope)
	if q.After == "" || !c.hasRoomFor(q.Viewer.ID()) {
		return nil
	}
	if c.snapshots == nil {
		c.snapshots = map[Scope]*snapshot{}
	}
	s := &snapshot{from: q.After, latest: q.After}
	s.expiry = time.AfterFunc(MaxAge, func() { c.forget(q.Scope, s) })
	c.snapshots[q.Scope] = s
	return s
}

// hasRoomFor reports whether a user may have another snapshot. c.mu is held.
func (c *Cache) hasRoomFor(user string) bool {
	own := 0
	for scope := range c.snapshots {
		if scope.Viewer.ID() == user {
			own++
		}
	}
	return own < maxPerUser && len(c.snapshots) < maxSnapshots
}

// fill completes a snapshot, unless it was removed meanwhile or the budget has no room.
func (c *Cache) fill(scope Scope, s *snapshot, rest any, cost int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.snapshots[scope] != s {
		return
	}
	held := 0
	for _, other := range c.snapshots {
		held += other.cost
	}
	if err := c.Budget.Reserve(budget.Buffers, cost, held); err != nil {
		c.remove(scope)
		return
	}
	s.rest = rest
	s.cost = cost
}

func (c *Cache) forget(scope Scope, s *snapshot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.snapshots[scope] == s {
		c.remove(scope)
	}
}

// remove frees a scope's snapshot, if any. c.mu is held.
func (c *Cache) remove(scope Scope) {
	if s := c.snapshots[scope]; s != nil {
		s.expiry.Stop()
		c.Budget.Release(budget.Buffers, s.cost)
		delete(c.snapshots, scope)
	}
}
