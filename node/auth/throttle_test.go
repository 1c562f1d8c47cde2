package auth

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/hyroute/hyroute/node/destinations"
)

func TestOnlyForgedTokensCountAsFailedLogins(t *testing.T) {
	trusted, other := strings.Repeat("k", 64), strings.Repeat("x", 64)
	for name, c := range map[string]struct {
		method  jwt.SigningMethod
		key     string
		life    time.Duration
		counted bool
	}{
		"forged":             {jwt.SigningMethodHS256, other, time.Hour, true},
		"forged and expired": {jwt.SigningMethodHS256, other, -time.Hour, true},
		"another algorithm":  {jwt.SigningMethodHS512, other, -time.Hour, true},
		"expired":            {jwt.SigningMethodHS256, trusted, -time.Hour, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			config := destinations.Config{Auth: destinations.Auth{JWT: &destinations.JWT{Secret: trusted, Algorithm: "HS256"}}}
			rules, err := NewRules("localhost", config)
			if err != nil {
				t.Fatal(err)
			}
			a := New(rules, Options{})
			claims := jwt.MapClaims{"sub": "ann", "exp": time.Now().Add(c.life).Unix()}
			token, _ := jwt.NewWithClaims(c.method, claims).SignedString([]byte(c.key))
			for range defaultFailedLogins {
				if _, err := a.Login(Credentials{Password: token}); !errors.Is(err, ErrDenied) {
					t.Fatalf("%s: got %v within the limit", name, err)
				}
			}
			_, err = a.Login(Credentials{Password: token})
			if _, limited := errors.AsType[*LimitError](err); limited != c.counted {
				t.Errorf("%s: got %v beyond the limit", name, err)
			}
		})
	}
}
