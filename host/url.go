package host

import (
	"cmp"
	"net"
	"net/url"
	"strings"

	"github.com/hyroute/hyroute/internal/nodeurl"
)

// readURLs parses a comma-separated list of node URLs with read. It returns the first URL, and the normalized list in
// the form that package stubs takes.
func readURLs(given string, read func(string) (*url.URL, error)) (first *url.URL, all string, err error) {
	items := nodeurl.Split(given)
	for i, item := range items {
		u, err := read(item)
		if err != nil {
			return nil, "", err
		}
		first = cmp.Or(first, u)
		items[i] = u.String()
	}
	return first, strings.Join(items, ","), nil
}

// readURL turns the usual spellings of a node's address into a WebSocket URL.
func readURL(given string) (*url.URL, error) { return urlOption(nodeurl.Read(given)) }

// homeURL is readURL for the runtime's own node, which may get a token.
func (o *Options) homeURL(given string) (*url.URL, error) {
	if o.Token == "" && o.TokenFunc == nil {
		return readURL(given)
	}
	return urlOption(nodeurl.ReadForLogin(given))
}

// urlOption gives the error of an invalid URL the code BadOption.
func urlOption(u *url.URL, err error) (*url.URL, error) {
	if err != nil {
		return nil, badOption("%v", err)
	}
	return u, nil
}

// mayServe reports whether the node at u may claim to serve domain. The runtime sends a node a signed proof of its
// identity for that domain, so a node that claimed a foreign domain could replay the proof to that domain's node.
func mayServe(domain string, u *url.URL) bool {
	host := strings.ToLower(u.Hostname())
	return domain == strings.ToLower(u.Host) || domain == host || strings.HasSuffix(host, "."+domain) ||
		nodeurl.AnyDomain(host)
}

// likelyDomain guesses the domain of an unreachable node.
func likelyDomain(u *url.URL) string {
	host := strings.ToLower(u.Hostname())
	if ip := net.ParseIP(host); ip != nil && (ip.IsLoopback() || ip.IsUnspecified() || ip.To4() == nil) {
		return "localhost"
	}
	return host
}
