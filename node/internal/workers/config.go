package workers

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/node/destinations"
)

const (
	minSecretBytes    = 32
	defaultMaxObjects = 10_000 // applies if maxObjects is absent or 0
)

// Check validates the workers section of the configuration. A worker is a Cloudflare Worker whose Durable Objects the
// node dials, one for each name that matches. reserved lists the names of the node's own services.
func Check(workers destinations.Workers, users []destinations.User, reserved ...string) error {
	seen := map[string]bool{}
	for i, w := range workers {
		if err := checkWorker(w, users, seen); err != nil {
			return fmt.Errorf("workers[%d].%w", i, err)
		}
	}
	for _, name := range reserved {
		if workers.Find(name) != nil {
			return fmt.Errorf("workers: the name %q is reserved for the node; use a prefix such as chat-*", name)
		}
	}
	for _, u := range users {
		for _, name := range append([]string{u.Name}, u.Names...) {
			if w := workers.Find(name); w != nil && w.User != u.Name {
				return fmt.Errorf("workers: the name %q belongs to both a worker and the user %q", name, u.Name)
			}
		}
	}
	return nil
}

// checkWorker returns an error that starts with the key at fault. It adds the worker's patterns to seen.
func checkWorker(w destinations.Worker, users []destinations.User, seen map[string]bool) error {
	for _, pattern := range w.Names {
		if pattern == "" || strings.ContainsAny(strings.TrimSuffix(pattern, "*"), "*/#?, \t\r\n") {
			return fmt.Errorf("names: %q must be a bare name such as lobby, or a prefix such as chat-*", pattern)
		}
		if seen[pattern] {
			return fmt.Errorf("names: %q is listed twice", pattern)
		}
		seen[pattern] = true
	}
	switch size := len(strings.TrimSpace(w.Secret)); {
	case len(w.Names) == 0:
		return errors.New("names: list at least one name, or a prefix such as chat-*")
	case size < minSecretBytes:
		return fmt.Errorf("secret: needs at least %d bytes, got %d; try `openssl rand -hex 32`", minSecretBytes, size)
	case w.MaxObjects < 0:
		return fmt.Errorf("maxObjects: must be positive, got %d", w.MaxObjects)
	case w.User != "" && !slices.ContainsFunc(users, func(u destinations.User) bool { return u.Name == w.User }):
		return fmt.Errorf("user: %q is not in users", w.User)
	}
	return checkURL(w.URL)
}

func checkURL(text string) error {
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Hostname() == "" || !slices.Contains([]string{"http", "https", "ws", "wss"}, u.Scheme):
		return errors.New("url: expected a URL such as https://chat.example.org")
	case u.User != nil:
		return errors.New("url: cannot contain a user name or password; the node authenticates with the secret")
	case strings.ContainsAny(text, "{}*"):
		return errors.New("url: takes no placeholders; the node sends the object's name in a header")
	case (u.Scheme == "http" || u.Scheme == "ws") && !isLocal(u.Hostname()):
		return errors.New("url: a worker outside the local network needs https")
	}
	return nil
}

// isLocal reports whether host is on this computer or a private network. A name without a dot, such as a container's,
// counts as local.
func isLocal(host string) bool {
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.IsLoopback() || ip.IsPrivate()
	}
	dot := strings.LastIndexByte(host, '.')
	return dot < 0 || slices.Contains([]string{"localhost", "local", "internal"}, host[dot+1:])
}
