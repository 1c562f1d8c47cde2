package auth

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

func TestPermitHoldsOnlyWhileItsSigningKeyIsTrusted(t *testing.T) {
	key, other := newP256(), newP256()
	runtime := address.MustParse("runtime://example.org/peer")
	start := func(nodeKey string, trusted any) *Authenticator {
		rules := rulesFor(destinations.JWT{JWKS: fileWith(t, jwks(trusted))}, destinations.Limits{})
		return New(rules, Options{PermitSecret: []byte(nodeKey)})
	}
	permit := must(start("node key", key.Public()).Open(runtime, signedWith("ES256", key), "192.0.2.1:1")).Permit()

	restarted := start("node key", key.Public())
	if user := must(restarted.Restore(runtime, permit)).User().ID(); user != "a" {
		t.Errorf("the permit is that of %q", user)
	}
	if _, err := start("node key", other.Public()).Restore(runtime, permit); !errors.Is(err, errUnknownKey) {
		t.Errorf("after the signing key was replaced: %v", err)
	}
	if _, err := start("another key", key.Public()).Restore(runtime, permit); !errors.Is(err, errUnreadablePermit) {
		t.Errorf("at another node: %v", err)
	}

	_, token, _ := strings.Cut(must(restarted.openPermit(runtime, permit)), " ")
	if _, err := restarted.Open(runtime, token, "192.0.2.1:1"); !errors.Is(err, ErrDenied) {
		t.Errorf("a login with the content of a permit: %v", err)
	}
}

func TestPermitHoldsWhileItsSecretIsListed(t *testing.T) {
	old, renewed := strings.Repeat("o", 32), strings.Repeat("n", 32)
	runtime := address.MustParse("runtime://example.org/peer")
	start := func(secrets []string) *Authenticator {
		more := secrets[1:]
		return New(rulesFor(destinations.JWT{Secret: secrets[0], MoreSecrets: &more}, destinations.Limits{}), Options{})
	}
	lists := [][]string{{old}, {old, renewed}, {renewed, old}, {renewed}}
	for _, issuer := range lists {
		for _, signer := range issuer {
			permit := must(start(issuer).Open(runtime, signedWith("HS256", []byte(signer)), "192.0.2.1:1")).Permit()
			for _, reader := range lists {
				if _, err := start(reader).Restore(runtime, permit); (err == nil) != slices.Contains(reader, signer) {
					t.Errorf("signed with %.1s, issued by %.1s, read by %.1s: %v", signer, issuer, reader, err)
				}
			}
		}
	}
}
