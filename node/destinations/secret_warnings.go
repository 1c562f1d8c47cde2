package destinations

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/hyroute/hyroute/internal/mistakes"
)

// secretWarnings lists the secrets and passcode hashes that are valid, but probably not the ones that were meant.
func (c *Config) secretWarnings() (all []string) {
	if c.Auth.JWT != nil {
		for i, secret := range c.Auth.JWT.Secrets() {
			all = append(all, c.warnOfSecret(c.Auth.JWT.SecretKey(i), secret)...)
		}
	}
	for i, w := range c.Workers {
		all = append(all, c.warnOfSecret(fmt.Sprintf("workers[%d].secret", i), w.Secret)...)
	}
	for i, w := range c.Webhooks {
		all = append(all, c.warnOfSecret(fmt.Sprintf("webhooks[%d].secret", i), w.Secret)...)
	}
	for i, u := range c.Users {
		all = append(all, c.warnOfHash(fmt.Sprintf("users[%d].passcode", i), u.Passcode)...)
	}
	return all
}

func (c *Config) warnOfSecret(path, secret string) []string {
	warning := mistakes.InSecret(secret)
	if warning == "" {
		return nil
	}
	return []string{c.place(path) + " " + warning + "; give the secret, or ${NAME} for one in the environment"}
}

// wholeHash is stricter than package bcrypt, which accepts a hash that lacks a character and then matches no passcode.
var wholeHash = regexp.MustCompile(`^\$2[a-z]?\$\d\d\$[./A-Za-z0-9]{53}$`)

func (c *Config) warnOfHash(path, hash string) []string {
	hash = strings.TrimSpace(hash)
	if hash == "" || wholeHash.MatchString(hash) {
		return nil
	}
	const text = "%s is a cut or altered bcrypt hash, so the user may be unable to log in; copy the 60 characters " +
		"that `hyroute passcode` prints"
	return []string{fmt.Sprintf(text, c.place(path))}
}

// place returns a path with its line in front, if that is known.
func (c *Config) place(path string) string {
	if line := c.Line(path); line > 0 {
		return fmt.Sprintf("line %d: %s", line, path)
	}
	return path
}
