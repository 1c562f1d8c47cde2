package auth

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

// A permit describes a runtime's token, so that a node can authorize the runtime while it is disconnected, even after a
// restart. The runtime's direct peers hold the permit. It has the token's header and claims and the fingerprint of the
// key that signed them, but no signature, so nobody can log in with it. It is encrypted, because the claims are
// private.

var errUnreadablePermit = fmt.Errorf("%w: the permit is not from this node", ErrDenied)

// Permit returns the permit of a runtime's login, or "" if the login has no token. One token always gives one permit.
func (l *Login) Permit() string {
	g := l.grant.Load()
	if g.signer == "" {
		return ""
	}
	if cached := g.permit.Load(); cached != nil {
		return *cached
	}
	unsigned := g.proof.token[:strings.LastIndexByte(g.proof.token, '.')+1]
	permit := l.auth.permitKey(g.signer).seal(l.runtime, g.signer+" "+unsigned)
	g.permit.Store(&permit)
	return permit
}

// Restore returns a login for a disconnected runtime, if the current rules and logouts would admit it with the token of
// the permit. Without a permit, the runtime is authorized by its key. The login expires and is checked again on reloads
// like any other, and does not count as a connection. The caller must close it.
func (a *Authenticator) Restore(url address.Address, permit string) (*Login, error) {
	p := proof{runtime: url.ID()}
	if permit != "" {
		text, err := a.openPermit(url, permit)
		if err != nil {
			return nil, err
		}
		p.signer, p.token, _ = strings.Cut(text, " ")
	}
	for {
		version := a.version.Load()
		g, err := a.rules.Load().evaluate(p)
		if err != nil {
			return nil, err
		}
		l := &Login{auth: a, protocol: destinations.Native, runtime: url, began: time.Now()}
		a.mu.Lock()
		current := version == a.version.Load() // otherwise the review of a reload would miss this grant
		if current {
			a.track(l, g)
		}
		a.mu.Unlock()
		if current {
			return l, nil
		}
	}
}

// Denied reports whether the login has ended because its credentials expired or were revoked.
func (l *Login) Denied() bool {
	l.auth.mu.Lock()
	defer l.auth.mu.Unlock()
	return errors.Is(l.ended, ErrDenied)
}

// A permitKey encrypts permits.
type permitKey []byte

// permitKeys returns the keys that open permits. It prefers auth.jwt.secret, which survives a restart even on a node
// that stores nothing.
func (a *Authenticator) permitKeys() (keys []permitKey) {
	if config := a.rules.Load().auth.JWT; config != nil {
		for _, secret := range config.Secrets() {
			keys = append(keys, permitKey(secret))
		}
	}
	if keys == nil {
		return []permitKey{a.options.PermitSecret}
	}
	return keys
}

// permitKey returns the key that seals the permit of a token. If one of several secrets signed the token, that is the
// key, so the permit stays readable for as long as the token is trusted.
func (a *Authenticator) permitKey(signer string) permitKey {
	keys := a.permitKeys()
	for _, k := range keys {
		if (key{value: []byte(k)}).fingerprint() == signer {
			return k
		}
	}
	return keys[0]
}

func (a *Authenticator) openPermit(runtime address.Address, permit string) (string, error) {
	for _, k := range a.permitKeys() {
		if text, err := k.open(runtime, permit); err == nil {
			return text, nil
		}
	}
	return "", errUnreadablePermit
}

// derive computes an HMAC-SHA256. The input contains a space, so the result is never the signature of a token.
func (k permitKey) derive(label, text string) []byte {
	mac := hmac.New(sha256.New, k)
	mac.Write([]byte("hyroute permit " + label + "\n" + text))
	return mac.Sum(nil)
}

func (k permitKey) cipher() cipher.AEAD {
	block, _ := aes.NewCipher(k.derive("key", "")) // 32 bytes are a valid key
	aead, _ := cipher.NewGCM(block)                // AES has the block size of GCM
	return aead
}

// seal derives the nonce from the content, so that all nodes of a cluster make the same permit.
func (k permitKey) seal(runtime address.Address, text string) string {
	aead := k.cipher()
	nonce := k.derive("nonce", runtime.String()+"\n"+text)[:aead.NonceSize()]
	sealed := aead.Seal(nil, nonce, []byte(text), []byte(runtime.String()))
	return base64.RawURLEncoding.EncodeToString(append(nonce, sealed...))
}

func (k permitKey) open(runtime address.Address, permit string) (string, error) {
	aead := k.cipher()
	raw, err := base64.RawURLEncoding.DecodeString(permit)
	if err != nil || len(raw) < aead.NonceSize() {
		return "", errUnreadablePermit
	}
	text, err := aead.Open(nil, raw[:aead.NonceSize()], raw[aead.NonceSize():], []byte(runtime.String()))
	if err != nil {
		return "", errUnreadablePermit
	}
	return string(text), nil
}
