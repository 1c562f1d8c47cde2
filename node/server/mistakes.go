package server

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/hyroute/hyroute/internal/mistakes"
)

// flagMistakes lists the flags whose lists or secrets are valid, but probably not what was meant.
func (c *Config) flagMistakes() (all []string) {
	add := func(subject, warning string) {
		if warning != "" {
			all = append(all, subject+" "+warning)
		}
	}
	for _, origin := range c.Origins {
		add(fmt.Sprintf("--origins: %q", origin), cmp.Or(mistakes.InItem(origin), pathInOrigin(origin)))
	}
	for i, server := range c.ICEServers {
		add(fmt.Sprintf("--ice: the URL of server %d", i+1), mistakes.InItem(strings.Join(server.URLs, "")))
		add(fmt.Sprintf("--ice: the password of server %d", i+1), mistakes.InSecret(server.Credential))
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
	return all
}

// pathInOrigin warns of an origin that was copied from an address bar.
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
