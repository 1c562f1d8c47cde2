package origins

import (
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
)

// Allowed reports whether a request has no Origin header, or an origin that is the node's own host or matches a
// pattern. A pattern is a host in the syntax of path.Match, and may begin with a scheme.
func Allowed(r *http.Request, patterns []string) bool {
	header := r.Header.Get("Origin")
	if header == "" {
		return true
	}
	page, err := url.Parse(header)
	if err != nil {
		return false
	}
	return strings.EqualFold(page.Host, r.Host) || slices.ContainsFunc(patterns, func(pattern string) bool {
		name := page.Host
		if strings.Contains(pattern, "://") {
			name = page.Scheme + "://" + name
		}
		matches, _ := path.Match(strings.ToLower(pattern), strings.ToLower(name))
		return matches
	})
}

// ListsHost reports whether a pattern matches the host name in a request, whatever their schemes and ports.
func ListsHost(r *http.Request, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		if _, host, hasScheme := strings.Cut(pattern, "://"); hasScheme {
			pattern = host
		}
		matches, _ := path.Match(hostname(pattern), hostname(r.Host))
		return matches
	})
}
