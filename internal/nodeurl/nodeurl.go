// Package nodeurl reads the URL of a node as users write it.
package nodeurl

import (
	"fmt"
	"net"
	"net/url"
	"regexp"
	"strings"
)

var (
	urlStart    = regexp.MustCompile(`^\s*(?i:ws|http)[sS]?://`)
	completeURL = regexp.MustCompile(`^\s*(\w+://)?[^/?]*(/|/ws/?)?\s*$`)
)

// Split splits at commas, except those in a password, a query or an unusual path.
func Split(list string) (items []string) {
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

// Read turns the usual spellings of a node's address into a WebSocket URL.
func Read(given string) (*url.URL, error) {
	text := strings.TrimSpace(given)
	bare := !strings.Contains(text, "://")
	if bare {
		text = "ws://" + strings.TrimPrefix(text, "//")
	}
	u, err := url.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("invalid node URL: %v", err)
	}
	switch u.Scheme {
	case "http", "https":
		u.Scheme = strings.Replace(u.Scheme, "http", "ws", 1)
	case "ws", "wss":
	default:
		return nil, fmt.Errorf("node URL %q: the scheme must be ws, wss, http or https", given)
	}
	if strings.Trim(u.Host, ".") == "" {
		return nil, fmt.Errorf("node URL %q has no host; write it like ws://localhost:8080/ws", given)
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

// ReadForLogin is Read for a client with a token. A public host name without a scheme and a port defaults to wss,
// so that the token is not sent unencrypted.
func ReadForLogin(given string) (*url.URL, error) {
	u, err := Read(given)
	if err != nil || strings.Contains(given, "://") {
		return u, err
	}
	if host := u.Hostname(); u.Port() == "" && strings.Contains(host, ".") && !AnyDomain(strings.ToLower(host)) {
		u.Scheme = "wss"
	}
	return u, nil
}

// AnyDomain reports whether host is localhost, a subdomain of it or an IP address. A node at such a host may serve any
// domain.
func AnyDomain(host string) bool {
	return host == "localhost" || strings.HasSuffix(host, ".localhost") || net.ParseIP(host) != nil
}
