package auth

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/golang-jwt/jwt/v5"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/destinations"
)

const secret = "a-secret-of-thirty-two-bytes-or-more"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func rulesFor(c destinations.JWT, limits destinations.Limits) *Rules {
	return must(NewRules("localhost", destinations.Config{Auth: destinations.Auth{JWT: &c}, Limits: limits}))
}

func accepting(c destinations.JWT) *Authenticator {
	return New(rulesFor(c, destinations.Limits{}), Options{})
}

func signedBy(key any) Credentials {
	return Credentials{Password: must(Token{User: "alice", Expires: time.Now().Add(time.Hour)}.Sign(key))}
}

func jwks(keys ...any) []byte {
	var set jose.JSONWebKeySet
	for i, key := range keys {
		set.Keys = append(set.Keys, jose.JSONWebKey{Key: key, KeyID: fmt.Sprint(i)})
	}
	return must(json.Marshal(set))
}

func fileWith(t *testing.T, content []byte) string {
	name := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func newP256() *ecdsa.PrivateKey { return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

func TestPublicKeys(t *testing.T) {
	keys := []crypto.Signer{
		must(rsa.GenerateKey(rand.Reader, 2048)), newP256(), newP256(), ed25519.NewKeyFromSeed([]byte(secret[:32])),
	}
	for i, trusted := range keys {
		text := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: must(x509.MarshalPKIXPublicKey(trusted.Public()))})
		for _, c := range []destinations.JWT{{PublicKey: fileWith(t, text)}, {JWKS: fileWith(t, jwks(trusted.Public()))}} {
			a := accepting(c)
			for j, key := range keys {
				if _, err := a.Login(signedBy(key)); (err == nil) != (i == j) {
					t.Errorf("trusting key %d, a token of key %d: %v", i, j, err)
				}
			}
			confused := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"sub": "a", "exp": time.Now().Unix() + 600})
			if _, err := a.Login(Credentials{Password: must(confused.SignedString(text))}); !errors.Is(err, ErrDenied) {
				t.Errorf("the public key as an HS256 secret: %v", err)
			}
		}
	}
}

func TestJWKSFromAURL(t *testing.T) {
	var document atomic.Value
	var fetches atomic.Int64
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fetches.Add(1)
		w.Write(document.Load().([]byte))
	}))
	defer issuer.Close()
	first, second, config := newP256(), newP256(), destinations.JWT{JWKS: issuer.URL}

	document.Store([]byte("down"))
	if _, err := accepting(config).Login(signedBy(first)); err != ErrUnavailable {
		t.Errorf("before any keys are loaded: %v", err)
	}

	document.Store(jwks(first.Public()))
	a, ended := accepting(config), make(chan error)
	a.RefreshKeys(t.Context())
	must(a.Login(signedBy(first))).OnEnd(func(err error) { ended <- err })

	document.Store([]byte("down"))
	a.Apply(rulesFor(config, destinations.Limits{}))
	must(a.Login(signedBy(first))) // the keys outlast an outage and a reload

	document.Store(jwks(second.Public(), []byte(secret)))
	must(a.Login(signedBy(second))) // an unknown key causes a fetch
	if err := <-ended; err != ErrRevoked {
		t.Errorf("a login whose key was withdrawn: %v", err)
	}
	before := fetches.Load()
	for range 5 {
		if _, err := a.Login(signedBy([]byte(secret))); !errors.Is(err, ErrDenied) {
			t.Errorf("a secret that the URL publishes: %v", err)
		}
	}
	if n := fetches.Load() - before; n > 1 {
		t.Errorf("bad tokens caused %d fetches", n)
	}
}

func TestANewKeyIsNeverCalledInvalid(t *testing.T) {
	var document atomic.Value
	var fetches atomic.Int64
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fetches.Add(1)
		w.Write(document.Load().([]byte))
	}))
	defer issuer.Close()
	second, third := newP256(), newP256()
	document.Store(jwks(newP256().Public()))
	a, start := accepting(destinations.JWT{JWKS: issuer.URL}), time.Now()
	if _, err := a.Login(signedBy(second)); err != errUnknownKey {
		t.Errorf("a key that is not published: %v", err)
	}

	document.Store(jwks(second.Public()))
	var group sync.WaitGroup
	for range 20 {
		group.Go(func() {
			if _, err := a.Login(signedBy(second)); err != nil {
				t.Errorf("a key that was published during the cooldown: %v", err)
			}
		})
	}
	group.Wait()

	document.Store([]byte("down"))
	if _, err := a.Login(signedBy(third)); err != ErrUnavailable {
		t.Errorf("an unknown key during an outage: %v", err)
	}
	must(a.Login(signedBy(second)))
	document.Store(jwks(third.Public()))
	_, err := a.Login(signedBy(third))
	for ; err == ErrUnavailable && time.Since(start) < timeouts.Long; _, err = a.Login(signedBy(third)) {
		time.Sleep(keyCooldown / 20)
	}
	if most := 1 + int64(time.Since(start)/keyCooldown); err != nil || fetches.Load() > most {
		t.Errorf("after the outage: %v, with %d fetches where %d are allowed", err, fetches.Load(), most)
	}
}

func TestClaims(t *testing.T) {
	for more, want := range map[string]string{
		`{"aud":["other","chat"],"role":"admin"}`: "<nil>",
		`{"aud":null}`:                                    "audience",
		`{"aud":null,"client_id":"chat"}`:                 "<nil>",
		`{"aud":null,"client_id":"other"}`:                "audience",
		`{"aud":"other","client_id":"chat"}`:              "audience",
		`{"iss":"other"}`:                                 "issuer",
		`{"sub":42}`:                                      "sub cannot be a JSON number",
		`{"sub":"a\nb"}`:                                  "control characters",
		`{"exp":4102444800000}`:                           "not milliseconds",
		`{"rights":[{"pattern":"#","typ":"anycast"}]}`:    "rights must be a list",
		`{"rights":[{"pattern":"/queue/a","send":true}]}`: "bare name",
	} {
		c := jwt.MapClaims{"sub": "alice", "aud": "chat", "iss": "app", "exp": time.Now().Unix() + 600}
		var changes jwt.MapClaims
		if err := json.Unmarshal([]byte(more), &changes); err != nil {
			t.Fatal(err)
		}
		maps.Copy(c, changes)
		token := must(jwt.NewWithClaims(jwt.SigningMethodHS256, c).SignedString([]byte(secret)))
		a := accepting(destinations.JWT{Secret: secret, Audience: "chat", Issuer: "app"})
		_, err := a.Login(Credentials{Password: token})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", more, err, want)
		}
	}
}
