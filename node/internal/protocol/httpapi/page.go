package httpapi

import "iter"

// pageOf returns the body of a listing: up to limit items under key and, if there are more, the last item's name under
// "next". all must be sorted by name.
func pageOf[T any](key string, all iter.Seq[T], limit int, describe func(T) (name string, item any)) map[string]any {
	body, items, last := map[string]any{}, []any{}, ""
	for found := range all {
		if len(items) == limit {
			body["next"] = last
			break
		}
		name, item := describe(found)
		items, last = append(items, item), name
	}
	body[key] = items
	return body
}
