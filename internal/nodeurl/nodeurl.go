// Package nodeurl reads the URL of a node as users write it.
package nodeurl

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
)

// ReadList reads URLs that are separated by commas. Either all of them have a scheme or none has, so that the rest of
// a path or a query with a comma is not taken for a host.
func ReadList(list string) ([]*url.URL, error) {
	var urls []*url.URL
	for item := range strings.SplitSeq(list, ",") {
		if strings.Contains(item, "://") != strings.Contains(list, "://") {
			return nil, errors.New("node URLs: give each URL of a list a scheme, and write a comma within one as %2C")
		}
		u, err := Read(item)
		if err != nil {
			return nil, err
		}
		urls = append(urls, u)
	}
	return urls, nil
}

// Read turns the usual spellings of a node's address into a WebSocket URL. Without a scheme, it chooses TLS for a
// domain, and for the ports 443 and 8443.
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
	isDomain := strings.Contains(u.Hostname(), ".") && !AnyDomain(strings.ToLower(u.Hostname()))
	if port := u.Port(); bare && (isDomain || port == "443" || port == "8443") {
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

// AnyDomain reports whether host is localhost, a subdomain of it or an IP address. A node at such a host may serve any
// domain.
func AnyDomain(host string) bool {
	return host == "localhost" || strings.HasSuffix(host, ".localhost") || net.ParseIP(host) != nil
}
