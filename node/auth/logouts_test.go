package auth

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/hyroute/hyroute/node/destinations"
)

// withMaxAge returns an Authenticator, and a way to log in to it with a token that has this iat.
func withMaxAge(t *testing.T) (*Authenticator, func(iat any) (*Login, error)) {
	key := strings.Repeat("k", 32)
	config, err := destinations.ReadConfig(strings.NewReader("auth: {jwt: {maxAge: 1h, secret: " + key + "}}"))
	if err != nil {
		t.Fatal(err)
	}
	rules, err := NewRules("localhost", config)
	if err != nil {
		t.Fatal(err)
	}
	a := New(rules, Options{})
	return a, func(iat any) (*Login, error) {
		claims := jwt.MapClaims{"sub": "ann", "iat": iat, "exp": time.Now().Add(100 * time.Hour).Unix()}
		token, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(key))
		return a.Login(Credentials{Password: token})
	}
}

func TestMaxAgeShortensTheLifeOfTokens(t *testing.T) {
	_, logIn := withMaxAge(t)
	now := time.Now().Unix()
	if l, err := logIn(now); err != nil || l.Expires().Unix() != now+3600 {
		t.Errorf("got %v and %v", l, err)
	}
	if _, err := logIn(now - 3600); !errors.Is(err, ErrExpired) {
		t.Errorf("an old token got %v", err)
	}
	for _, iat := range []any{nil, now + 3600, now * 1000} { // each would outlive maxAge, and so its logout
		if _, err := logIn(iat); !errors.Is(err, ErrDenied) || !strings.Contains(err.Error(), "iat") {
			t.Errorf("a token with the iat %v got %v", iat, err)
		}
	}
}

// Delayed and stored wills are judged in these two ways.
func TestTheRefusalAfterALogoutNamesAMissingTimeOfIssue(t *testing.T) {
	a, _ := withMaxAge(t)
	a.Logouts().Add("ann", time.Now())
	earlier := jwt.NewNumericDate(time.Now().Add(-time.Second))
	for issued, want := range map[*jwt.NumericDate]string{nil: "this one has none", earlier: "a later iat"} {
		if err := a.Logouts().check("ann", issued); !errors.Is(err, ErrRevoked) || !strings.Contains(err.Error(), want) {
			t.Errorf("a token with the iat %v got %v, want %q", issued, err, want)
		}
	}
}

func TestALogoutReachesWhatAClientHasLeftBehind(t *testing.T) {
	a, logIn := withMaxAge(t)
	l, err := logIn(time.Now().Unix())
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	a.Logouts().Add("ann", a.Logouts().Next("ann"))
	_, delayed := l.Reevaluate()
	if _, stored := a.UserOfClaims(l.Claims()); !errors.Is(delayed, ErrRevoked) || !errors.Is(stored, ErrRevoked) {
		t.Errorf("got %v and %v", delayed, stored)
	}
}
