package destinations

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/hyroute/hyroute/internal/mistakes"
	"github.com/hyroute/hyroute/runtime/address"
)

// CheckMistakes refuses secrets, passcode hashes and patterns that are valid, but cannot be the ones that were meant.
// The error starts with the key at fault, and holds no secret.
func (c *Config) CheckMistakes(s address.Syntax) error {
	var all []error
	if jwt := c.Auth.JWT; jwt != nil {
		for i, secret := range jwt.Secrets() {
			all = append(all, c.checkSecret(jwt.SecretKey(i), secret), c.checkEnds(jwt.SecretKey(i), secret))
		}
	}
	for i, w := range c.Workers {
		all = append(all, c.checkSecret(fmt.Sprintf("workers[%d].secret", i), w.Secret))
	}
	for i, w := range c.Webhooks {
		all = append(all, c.checkSecret(fmt.Sprintf("webhooks[%d].secret", i), w.Secret))
	}
	for i, t := range c.TURNServers {
		all = append(all, c.checkSecret(fmt.Sprintf("turnServers[%d].secret", i), t.Secret))
	}
	for i, u := range c.Users {
		path := fmt.Sprintf("users[%d]", i)
		all = append(all, checkHash(path+".passcode", u.Passcode), checkUserPatterns(path, u.Rights, s))
	}
	for i, g := range c.Auth.Grants {
		all = append(all, checkUserPatterns(fmt.Sprintf("auth.grants[%d]", i), g.Rights, s))
	}
	return cmp.Or(all...)
}

func (c *Config) checkSecret(path, secret string) error {
	mistake := mistakes.InSecret(secret)
	if mistake == "" || c.file.Verbatim[path] {
		return nil
	}
	return fmt.Errorf("%s %s; give the secret, or ${NAME} for one in the environment, or put !!str before a value "+
		"that is meant as it is", path, mistake)
}

// checkEnds refuses what a file or an editor has added to a secret. The signer of tokens would not have it.
func (c *Config) checkEnds(path, secret string) error {
	if strings.Trim(secret, "\ufeff \t\r\n") == secret || c.file.Verbatim[path] {
		return nil
	}
	return fmt.Errorf("%s has a byte order mark or white space at one end; remove it, or put !!str before a value "+
		"that is meant as it is", path)
}

// wholeHash is stricter than package bcrypt, which accepts a hash that lacks a character and then matches no passcode.
var wholeHash = regexp.MustCompile(`^\$2[a-z]?\$\d\d\$[./A-Za-z0-9]{53}$`)

func checkHash(path, hash string) error {
	hash = strings.TrimSpace(hash)
	if !strings.HasPrefix(hash, "$2") || wholeHash.MatchString(hash) { // User.check names other faults
		return nil
	}
	return fmt.Errorf("%s is a cut or altered bcrypt hash; copy the 60 characters that `hyroute passcode` prints", path)
}
