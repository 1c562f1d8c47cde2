package server

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/pion/stun/v4"

	"github.com/hyroute/hyroute/internal/mistakes"
	"github.com/hyroute/hyroute/internal/textfile"
	"github.com/hyroute/hyroute/node"
	"github.com/hyroute/hyroute/node/destinations"
)

const (
	// minTURNLifetime leaves time for a renewal, which comes at the first ping interval after half of the lifetime.
	minTURNLifetime = time.Minute
	// shortTURNSecret is the length below which a client could find a secret by trying, as it has a name and its HMAC.
	shortTURNSecret = 16
)

// turnKeys names the settings of a TURN server in messages. No message quotes a value, because a secret may stand in
// the wrong place.
type turnKeys struct{ urls, secret, secretFile, lifetime string }

var turnFlags = turnKeys{"--ice", "--ice-secret", "--ice-secret-file", "Lifetime"}

func turnKeysInFile(index int) turnKeys {
	path := fmt.Sprintf("turnServers[%d].", index)
	return turnKeys{path + "urls", path + "secret", path + "secretFile", path + "lifetime"}
}

// externalTURN holds the validated TURN servers that share a secret with the node.
type externalTURN struct {
	servers  []destinations.TURNServer // each with its Secret
	warnings []string
}

// loadTURNServers reads the servers of the flags and of the configuration.
func (s *settings) loadTURNServers(c *Config) error {
	for _, server := range c.TURNServers {
		if err := s.turn.add(server, turnFlags, c.ICEServers); err != nil {
			return err
		}
	}
	for i, server := range s.TURNServers {
		if err := s.turn.add(server, turnKeysInFile(i), c.ICEServers); err != nil {
			return s.locate(c.ConfigFile, err)
		}
	}
	return nil
}

func (e *externalTURN) add(server destinations.TURNServer, keys turnKeys, public []node.ICEServer) error {
	if len(server.URLs) == 0 {
		return fmt.Errorf("%s is missing; give a URL such as turn:turn.example.org:3478", keys.urls)
	}
	for i, url := range server.URLs {
		if !isICEURL(url) || !isTURN(url) {
			return fmt.Errorf("%s: TURN URL %d is invalid; expected turn:host:port or turns:host:port, "+
				"with ?transport=tcp or ?transport=udp at most", keys.urls, i+1)
		}
	}
	if server.Lifetime != 0 && server.Lifetime < minTURNLifetime {
		return fmt.Errorf("%s must be at least 1m, got %v", keys.lifetime, server.Lifetime)
	}
	secret, key, err := readTURNSecret(server, keys)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(public, func(s node.ICEServer) bool { return s.Credential == secret }) {
		return fmt.Errorf("%s is also a password in --ice, which clients get; remove the user and password there", key)
	}
	if mistake := mistakes.InSecret(secret); mistake != "" && server.SecretFile != "" { // others were checked as written
		return errors.New(key + " " + mistake)
	}
	if len(secret) < shortTURNSecret {
		const text = "%s has fewer than %d characters, so a client could guess it; make one with `openssl rand -hex 32`"
		e.warnings = append(e.warnings, fmt.Sprintf(text, key, shortTURNSecret))
	}
	server.Secret = secret
	e.servers = append(e.servers, server)
	return nil
}

// isICEURL reports whether clients can use a URL. A browser refuses its whole list of servers for one that it cannot.
func isICEURL(url string) bool {
	uri, err := stun.ParseURI(url)
	return err == nil && !strings.ContainsAny(url, "@,;/# \t\n") && uri.Port > 0 && uri.Port <= 65535
}

func isTURN(url string) bool { return strings.HasPrefix(strings.ToLower(url), "turn") }

// readTURNSecret returns a server's secret without white space at its ends, and the key that gave it.
func readTURNSecret(server destinations.TURNServer, keys turnKeys) (secret, key string, err error) {
	secret = server.Secret
	key = keys.secret
	if server.SecretFile != "" {
		if secret != "" {
			return "", "", fmt.Errorf("%s and %s cannot be used together", keys.secret, keys.secretFile)
		}
		key = keys.secretFile
		data, err := textfile.Read(server.SecretFile)
		if withPath, ok := errors.AsType[*fs.PathError](err); ok {
			err = withPath.Err
		}
		if err != nil {
			return "", "", fmt.Errorf("%s: cannot read the file: %w", key, err)
		}
		secret = string(data)
	}
	secret = strings.TrimSpace(secret)
	switch {
	case secret == "":
		return "", "", fmt.Errorf("%s is missing or empty; give the TURN server's shared secret", key)
	case strings.Contains(secret, "\n"):
		return "", "", fmt.Errorf("%s has several lines; give the TURN server's shared secret and nothing else", key)
	}
	return secret, key, nil
}

func (e *externalTURN) issuers() (all []node.Issuer) {
	for _, server := range e.servers {
		all = append(all, externalIssuer(server))
	}
	return all
}

func (e *externalTURN) equal(other *externalTURN) bool {
	return slices.EqualFunc(e.servers, other.servers, func(a, b destinations.TURNServer) bool {
		return slices.Equal(a.URLs, b.URLs) && a.Secret == b.Secret && a.Lifetime == b.Lifetime
	})
}

// publicPasswordWarnings warns if visitors without a login get the password of a TURN server.
func (c *Config) publicPasswordWarnings(s *settings) []string {
	hasPassword := func(server node.ICEServer) bool { return server.Credential != "" }
	if !s.AllowsAnonymous() || !slices.ContainsFunc(c.ICEServers, hasPassword) {
		return nil
	}
	return []string{"every visitor gets the password in --ice; if it is the TURN server's shared secret, " +
		"replace it there and give the new one with --ice-secret"}
}
