package httpapi

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/node/internal/paging"
)

// byName is the value of the option sort that every listing has.
const byName = "name"

// A listing describes the rows of one route.
type listing[Row any] struct {
	field string // the answer's field with the rows
	// figures has what the option sort can name. The largest comes first.
	figures     map[string]func(Row) float64
	defaultSort string // empty means byName
}

// A summary has the fields of an answer that describe all pages.
type summary = map[string]any

// checkSort returns a refusal unless the listing has the order that a call asks for.
func (l listing[Row]) checkSort(c *call) *response {
	sort := c.query.Get("sort")
	if !c.query.Has("sort") || sort == byName || l.figures[sort] != nil {
		return nil
	}
	others := strings.Join(slices.Sorted(maps.Keys(l.figures)), ", ")
	return failure(400, "bad-option", "bad-request", "the option sort must be one of name, %s, got %.40q", others, sort)
}

// figure returns what a call sorts by, or nil for the name.
func (l listing[Row]) figure(c *call) func(Row) float64 {
	return l.figures[cmp.Or(c.query.Get("sort"), l.defaultSort)]
}

// read returns the page behind a key. collect adds each row with a key that orders it by name.
func (l listing[Row]) read(
	s *Service, c *call, after string, collect paging.Collector[Row, summary],
) (paging.Page[Row, summary], error) {
	q := c.query
	options := fmt.Sprintf("%s %q %q %q %q", l.field, q["match"], q["user"], q["contains"], q["sort"])
	query := paging.Query{
		Scope: paging.Scope{Viewer: c.caller.login.User(), Listing: options}, After: after, Limit: c.limit,
	}
	figure := l.figure(c)
	if figure == nil {
		return paging.Read(s.listings, query, collect)
	}
	return paging.Read(s.listings, query, func(add func(string, Row)) (summary, error) {
		return collect(func(key string, row Row) { add(paging.LargestFirst(figure(row), key), row) })
	})
}

// body returns the answer for a page.
func (l listing[Row]) body(page paging.Page[Row, summary]) map[string]any {
	body := map[string]any{l.field: page.Values(), "total": page.Total}
	maps.Copy(body, page.Summary)
	if page.More {
		body["next"] = page.Next()
	}
	return body
}

// A search is the option contains, in lower case.
type search string

func searchOf(c *call) search { return search(strings.ToLower(c.query.Get("contains"))) }

// finds reports whether one of a row's names contains the text, in any case.
func (s search) finds(names ...string) bool {
	contains := func(name string) bool { return strings.Contains(strings.ToLower(name), string(s)) }
	return s == "" || slices.ContainsFunc(names, contains)
}

// findsDestination is finds for a full name. People write it without percent-encoding, and IDs without backslashes.
func (s search) findsDestination(name string) bool {
	if found := s.finds(name); found || !strings.Contains(name, "%") {
		return found
	}
	decoded, _ := url.PathUnescape(name) // the node has encoded it
	return s.finds(decoded, strings.ReplaceAll(decoded, `\`, ""))
}

// pageOf returns the body of a listing that has an index: up to limit items under key and, if there are more, the last
// item's name under "next". all must be sorted by name.
func pageOf[T any](key string, all iter.Seq[T], limit int, describe func(T) (name string, item any)) map[string]any {
	body := map[string]any{}
	items := []any{}
	last := ""
	for found := range all {
		if len(items) == limit {
			body["next"] = last
			break
		}
		name, item := describe(found)
		items = append(items, item)
		last = name
	}
	body[key] = items
	return body
}
