package auth

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/pemfile"
	"github.com/hyroute/hyroute/node/destinations"
)

const (
	fetchTimeout = 5 * time.Second
	keyCooldown  = 2 * time.Second // minimum time between JWKS requests caused by tokens with unknown keys
	maxJWKSBytes = 1 << 20
)

type key struct {
	id         string
	algorithms []string
	value      any
}

// fingerprint identifies the key across reloads and restarts.
func (k key) fingerprint() string {
	material, isSecret := k.value.([]byte)
	if !isSecret {
		material, _ = x509.MarshalPKIXPublicKey(k.value) // it accepts every public key type that algorithmsOf does
	}
	digest := sha256.Sum256(material)
	return base64.RawURLEncoding.EncodeToString(digest[:16])
}

// A keySet holds the keys that verify tokens.
type keySet struct {
	fixed  []key
	faults []string              // the broken blocks of the PEM file
	source string                // file or URL of a JWKS, or empty
	loaded atomic.Pointer[[]key] // from source; nil until it has been read once

	mu       sync.Mutex // held while source is read
	document []byte
	readAt   time.Time // when the last read began
	readErr  error     // why the last read failed, or nil
	nextMiss time.Time // until this time, an unknown key causes no read
}

// newKeySet reads all keys that are in files. A URL is left to refresh: the node starts even if the issuer is down.
func newKeySet(c destinations.JWT) (*keySet, error) {
	if c.Secret == "" && c.PublicKey == "" && c.JWKS == "" {
		return nil, errors.New("auth.jwt: set secret, publicKey or jwks")
	}
	s := &keySet{source: c.JWKS}
	for i, secret := range c.Secrets() {
		if err := s.add([]byte(secret)); err != nil {
			return nil, fmt.Errorf("%s: %w", c.SecretKey(i), err)
		}
	}
	if c.PublicKey != "" {
		if err := s.addPEM(c.PublicKey); err != nil {
			return nil, fmt.Errorf("auth.jwt.publicKey: %w", err)
		}
	}
	suits := func(k key) bool { return slices.Contains(k.algorithms, c.Algorithm) }
	switch {
	case c.Algorithm == "":
	case !slices.Contains(algorithms, c.Algorithm):
		return nil, fmt.Errorf("auth.jwt.algorithm must be one of %s, got %q", strings.Join(algorithms, ", "),
			c.Algorithm)
	case c.JWKS == "" && !slices.ContainsFunc(s.fixed, suits):
		return nil, fmt.Errorf("auth.jwt.algorithm: no configured key can verify %s", c.Algorithm)
	}
	var err error
	if s.remote() {
		err = checkJWKSURL(c.JWKS)
	} else {
		_, err = s.refresh(context.Background())
	}
	if err != nil {
		return nil, fmt.Errorf("auth.jwt.jwks: %w", err)
	}
	return s, nil
}

func (s *keySet) remote() bool { return strings.Contains(s.source, "://") }

func (s *keySet) ready() bool { return s.source == "" || s.loaded.Load() != nil }

func (s *keySet) add(value any) error {
	algorithms, err := algorithmsOf(value)
	if err == nil {
		s.fixed = append(s.fixed, key{algorithms: algorithms, value: value})
	}
	return err
}

func (s *keySet) addPEM(file string) error {
	if strings.Contains(file, "-----BEGIN") {
		return errors.New("expected the name of a PEM file, got the key itself")
	}
	f, err := pemfile.Read(file)
	if err != nil {
		return err
	}
	before := len(s.fixed)
	for _, block := range f.Blocks {
		if err := s.addBlock(block); err != nil {
			f.Faults = append(f.Faults, fmt.Sprintf("%s: %v", block.Place, err))
		}
	}
	if len(s.fixed) == before {
		return f.Lacks("a public key or a certificate")
	}
	s.faults = f.Faults
	return nil
}

func (s *keySet) addBlock(block pemfile.Block) error {
	value, err := parsePublicKey(block.Bytes)
	if err != nil {
		return fmt.Errorf("expected a valid PUBLIC KEY or CERTIFICATE, found %s; see `openssl pkey -pubout`", block.Type)
	}
	return s.add(value)
}

// warnings names the broken PEM blocks in the key files.
func (s *keySet) warnings() (all []string) {
	for _, fault := range s.faults {
		all = append(all, "auth.jwt.publicKey: "+fault)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, fault := range certificateMapFaults(s.document) {
		all = append(all, "auth.jwt.jwks: "+s.source+": "+fault)
	}
	return all
}

// signer returns the fingerprint of the key that signed a token, or "" if no trusted key did. The token of a permit has
// no signature. For it, known is the fingerprint that was found at login, and signer checks that this key is still
// trusted.
func (s *keySet) signer(t signedToken, known string) string {
	all := s.fixed
	if loaded := s.loaded.Load(); loaded != nil {
		all = slices.Concat(all, *loaded)
	}
	id := t.header.text("kid")
	algorithm := t.header.text("alg")
	for _, k := range all {
		switch {
		case !slices.Contains(k.algorithms, algorithm), id != "" && k.id != "" && k.id != id:
		case known != "":
			if k.fingerprint() == known {
				return known
			}
		case signingMethod(algorithm).Verify(t.signed, t.signature, k.value) == nil:
			return k.fingerprint()
		}
	}
	return ""
}

// refresh reads the JWKS again. After an error the old keys stay.
func (s *keySet) refresh(ctx context.Context) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.load(ctx)
}

// mayGain reports whether reading the JWKS again could yield the key for a token.
func (s *keySet) mayGain(token string) bool {
	t, _ := parseToken(token)
	return s.source != "" && !(s.remote() && slices.Contains(secretAlgorithms, t.header.text("alg")))
}

// refreshSince reads the JWKS unless a read began after since. Concurrent callers share one read, and a failed read's
// error is reused until the cooldown ends. If a read is needed during the cooldown, refreshSince only returns the
// remaining time.
func (s *keySet) refreshSince(since time.Time) (changed bool, cooldown time.Duration, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.readAt.After(since) || s.readErr != nil && s.nextMiss.After(since) {
		return false, 0, s.readErr
	}
	if left := time.Until(s.nextMiss); left > 0 {
		return false, left, nil
	}
	if changed, err = s.load(context.Background()); s.remote() {
		s.nextMiss = time.Now().Add(keyCooldown)
	}
	return changed, 0, err
}

// load is refresh with mu held.
func (s *keySet) load(ctx context.Context) (changed bool, err error) {
	if s.source == "" {
		return false, nil
	}
	defer func(began time.Time) {
		s.readAt = began
		s.readErr = err
	}(time.Now())
	document, err := s.read(ctx)
	if err != nil || s.document != nil && bytes.Equal(document, s.document) {
		return false, err
	}
	keys, err := parseJWKS(document, !s.remote())
	if err != nil {
		return false, fmt.Errorf("%s: %w", s.source, err)
	}
	s.document = document
	s.loaded.Store(&keys)
	return true, nil
}

func (s *keySet) read(ctx context.Context) ([]byte, error) {
	if !s.remote() {
		return os.ReadFile(s.source)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.source, nil)
	if err != nil {
		return nil, err
	}
	request.Close = true
	client := http.Client{Timeout: fetchTimeout, CheckRedirect: func(next *http.Request, via []*http.Request) error {
		if len(via) > 5 {
			return errors.New("too many redirects")
		}
		return checkJWKSURL(next.URL.String())
	}}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET %s: %s", request.URL.Redacted(), response.Status)
	}
	return io.ReadAll(io.LimitReader(response.Body, maxJWKSBytes))
}

// checkJWKSURL requires TLS except on loopback, because an attacker who can replace the keys can log in as anyone.
func checkJWKSURL(text string) error {
	if u, err := url.Parse(text); err == nil && u.Host != "" {
		loopback := u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
		if u.Scheme == "https" || u.Scheme == "http" && loopback {
			return nil
		}
	}
	return fmt.Errorf("%q must be a file, an https URL, or an http URL on loopback", text)
}
