package server

import (
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

func TestARefusedTokenIsLoggedWithItsUserOnlyIfItsSignatureIsValid(t *testing.T) {
	n := start(t, "auth: {revokedUsers: [banned], jwt: {secret: "+secret+"}}")
	past := fields{"exp": time.Now().Unix() - 60}
	for user, claims := range map[string]fields{
		"late": past, "early": {"nbf": time.Now().Unix() + 600}, "astray": {"aud": "other.example"}, "banned": nil,
	} {
		for _, protocol := range []string{"native", "stomp"} {
			n.login(protocol, "claimed", token(user, claims))
		}
		if got := strings.Count(n.log.String(), "user="+user+" "); got != 2 {
			t.Errorf("%d lines name %s:\n%s", got, user, n.log.String())
		}
	}
	for _, claims := range []fields{nil, past} {
		forged := jwt.NewWithClaims(jwt.SigningMethodHS256, claimsOf("victim", claims))
		n.login("native", "", must(forged.SignedString([]byte("not-"+secret))))
	}
	if strings.Contains(n.log.String(), "victim") {
		t.Error(n.log.String())
	}
}
