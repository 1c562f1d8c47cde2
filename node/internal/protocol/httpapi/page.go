package httpapi

import "iter"

// pageOf returns the body of a listing: up to limit items under key and, if there are more, the last item's name under
// "next". all must be sorted by name.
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
