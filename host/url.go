package host

import (
	"cmp"
	"net"
	"net/url"
	"regexp"
	"strings"
)

// readURLs parses a comma-separated list of node URLs with read. It returns the first URL, and the normalized list in
// the form that package stubs takes.
func readURLs(given string, read func(string) (*url.URL, error)) (first *url.URL, all string, err error) {
	items := splitURLs(given)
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

var (
	urlStart    = regexp.MustCompile(`^\s*(?i:ws|http)[sS]?://`)
	completeURL = regexp.MustCompile(`^\s*(\w+://)?[^/?]*(/|/ws/?)?\s*$`)
)

// splitURLs splits at commas, except those in a password, a query or an unusual path.
func splitURLs(list string) (items []string) {
	for item := range strings.SplitSeq(list, ",") {
		last := len(items) - 1
		if last < 0 || urlStart.MatchString(item) ||
			completeURL.MatchString(items[last]) && !strings.Contains(list, "@") {
			items = append(items, item)
		} else {
			items[last] += "," + item
		}
	}
	return items
}

// readURL turns the usual spellings of a node's address into a WebSocket URL.
func readURL(given string) (*url.URL, error) {
	text := strings.TrimSpace(given)
	bare := !strings.Contains(text, "://")
	if bare {
		text = "ws://" + strings.TrimPrefix(text, "//")
	}
	u, err := url.Parse(text)
	if err != nil {
		return nil, badOption("invalid node URL: %v", err)
	}
	switch u.Scheme {
	case "http", "https":
		u.Scheme = strings.Replace(u.Scheme, "http", "ws", 1)
	case "ws", "wss":
	default:
		return nil, badOption("node URL %q: the scheme must be ws, wss, http or https", given)
	}
	if strings.Trim(u.Host, ".") == "" {
		return nil, badOption("node URL %q has no host; write it like ws://localhost:8080/ws", given)
	}
	if u.Hostname() == "" {
		u.Host = "localhost" + u.Host
	}
	if bare && (u.Port() == "443" || u.Port() == "8443") {
		u.Scheme = "wss"
	}
	if path := strings.TrimRight(u.Path, "/"); path == "" {
		u.Path = "/ws"
	} else if strings.HasSuffix(path, "/ws") {
		u.Path = path
	}
	u.Fragment = ""
	return u, nil
}

// homeURL is readURL for the runtime's own node. If there is a token, a public host name without a scheme and a port
// defaults to wss, so that the token is not sent unencrypted.
func (o *Options) homeURL(given string) (*url.URL, error) {
	u, err := readURL(given)
	if err != nil || strings.Contains(given, "://") || o.Token == "" && o.TokenFunc == nil {
		return u, err
	}
	if host := u.Hostname(); u.Port() == "" && strings.Contains(host, ".") && !anyDomain(strings.ToLower(host)) {
		u.Scheme = "wss"
	}
	return u, nil
}

// mayServe reports whether the node at u may claim to serve domain. The runtime sends a node a signed proof of its
// identity for that domain, so a node that claimed a foreign domain could replay the proof to that domain's node.
func mayServe(domain string, u *url.URL) bool {
	host := strings.ToLower(u.Hostname())
	return domain == strings.ToLower(u.Host) || domain == host || strings.HasSuffix(host, "."+domain) || anyDomain(host)
}

// anyDomain reports whether host is localhost, a subdomain of it or an IP address. A node at such a host may serve any
// domain.
func anyDomain(host string) bool {
	return host == "localhost" || strings.HasSuffix(host, ".localhost") || net.ParseIP(host) != nil
}

// likelyDomain guesses the domain of an unreachable node.
func likelyDomain(u *url.URL) string {
	host := strings.ToLower(u.Hostname())
	if ip := net.ParseIP(host); ip != nil && (ip.IsLoopback() || ip.IsUnspecified() || ip.To4() == nil) {
		return "localhost"
	}
	return host
}
