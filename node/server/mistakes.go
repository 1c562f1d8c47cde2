package server

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/hyroute/hyroute/internal/mistakes"
	"github.com/hyroute/hyroute/node"
)

// checkMistakes refuses flags whose lists, URLs or secrets cannot be what was meant. The error holds no secret.
func (c *Config) checkMistakes() error {
	var all []error
	add := func(subject, mistake string) {
		if mistake != "" {
			all = append(all, errors.New(subject+" "+mistake))
		}
	}
	for _, origin := range c.Origins {
		add(fmt.Sprintf("--origins: %q", origin), cmp.Or(mistakes.InItem(origin), pathInOrigin(origin)))
	}
	for i, server := range c.ICEServers {
		add(fmt.Sprintf("--ice: server %d", i+1), unusableByBrowsers(server))
		add(fmt.Sprintf("--ice: the password of server %d", i+1), mistakes.InSecret(server.Credential))
	}
	for _, server := range c.TURNServers {
		add("--ice-secret", mistakes.InSecret(server.Secret))
	}
	if c.Cluster != nil {
		add("--cluster-secret", mistakes.InSecret(c.Cluster.Secret))
		add("--cluster-old-secret", mistakes.InSecret(c.Cluster.OldSecret))
	}
	if c.NATS != nil {
		for i, text := range c.NATS.URLs {
			host, secret := hostAndSecret(text)
			add(fmt.Sprintf("--nats: URL %d", i+1), mistakes.InItem(host))
			add(fmt.Sprintf("--nats: the password or token in URL %d", i+1), mistakes.InSecret(secret))
		}
	}
	return cmp.Or(all...)
}

// unusableByBrowsers says why browsers would refuse a server, and with it every direct path. Otherwise it returns "".
func unusableByBrowsers(server node.ICEServer) string {
	for _, url := range server.URLs {
		if !isICEURL(url) {
			return "has a URL that browsers refuse; write stun:host:port or turn:host:port, without //. " +
				"Only TURN takes ?transport=tcp or ?transport=udp"
		}
		if isTURN(url) && (server.Username == "" || server.Credential == "") {
			return "is a TURN server without a user or a password, which browsers refuse"
		}
	}
	return ""
}

// pathInOrigin recognizes an origin that was copied from an address bar.
func pathInOrigin(origin string) string {
	if strings.Contains(strings.Replace(origin, "://", "", 1), "/") {
		return "matches no page, because an origin has no slash after its host"
	}
	return ""
}

// hostAndSecret returns the host of a NATS URL, and its password or token.
func hostAndSecret(text string) (host, secret string) {
	u, err := parseNATSURL(text)
	if err != nil {
		return "", ""
	}
	if password, ok := u.User.Password(); ok {
		return u.Host, password
	}
	return u.Host, u.User.Username()
}
