package host

import (
	"net"
	"net/url"
	"strings"

	"github.com/hyroute/hyroute/internal/nodeurl"
)

// readURLs parses a comma-separated list of node URLs. It returns the first URL, and the normalized list in the form
// that package stubs takes.
func readURLs(given string) (first *url.URL, all string, err error) {
	urls, err := nodeurl.ReadList(given)
	if err != nil {
		return nil, "", badOption("%v", err)
	}
	var items []string
	for _, u := range urls {
		items = append(items, strings.ReplaceAll(u.String(), ",", "%2C")) // String unescapes it in a password
	}
	return urls[0], strings.Join(items, ","), nil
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
