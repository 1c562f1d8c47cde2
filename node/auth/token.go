package auth

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/clientid"
)

// A Token is the content of a login token.
type Token struct {
	User      string
	Expires   time.Time
	Names     []string             // names that the user may register; nil: the user's own name
	Rights    []destinations.Right // on queues and topics; nil: those of the configured user, if there is one
	Audience  string
	Issuer    string
	KeyID     string
	Algorithm string // default: HS256, RS256, or that of the key's curve

	Claims     map[string]any      // further claims: info, and those for auth.grants and auth.messaging
	ClaimNames destinations.Claims // as in auth.jwt.claims
}

// Sign returns the token as a JWT. The key is a []byte secret, or a private RSA, ECDSA or Ed25519 key.
func (t Token) Sign(key any) (string, error) {
	claims, err := t.claims()
	if err != nil {
		return "", err
	}
	algorithms, err := algorithmsOf(key)
	if err != nil {
		return "", err
	}
	algorithm := cmp.Or(t.Algorithm, algorithms[0])
	if !slices.Contains(algorithms, algorithm) {
		return "", fmt.Errorf("this key cannot sign with %q, only with %s", algorithm, strings.Join(algorithms, ", "))
	}
	token := jwt.NewWithClaims(signingMethod(algorithm), claims)
	if t.KeyID != "" {
		token.Header["kid"] = t.KeyID
	}
	return token.SignedString(key)
}

func (t Token) claims() (jwt.MapClaims, error) {
	user := cmp.Or(t.ClaimNames.User, "sub")
	if err := cmp.Or(clientid.CheckUser(t.User, user), checkRights(t.Rights), checkNames(t.Names)); err != nil {
		return nil, err
	}
	if t.Names != nil && switchedOff(t.ClaimNames.Names) || t.Rights != nil && switchedOff(t.ClaimNames.Rights) {
		return nil, errors.New("the node would ignore these names or rights, because auth.jwt.claims switches them off")
	}
	c := jwt.MapClaims{"sub": t.User, "iat": time.Now().Unix()}
	maps.Copy(c, t.Claims)
	c[user] = t.User
	c["exp"] = t.Expires.Add(time.Second - 1).Unix() // exp has whole seconds: round up
	if t.Issuer != "" {
		c["iss"] = t.Issuer
	}
	if t.Audience != "" {
		c["aud"] = []string{t.Audience}
	}
	if t.Names != nil {
		c[cmp.Or(t.ClaimNames.Names, "names")] = t.Names
	}
	if t.Rights != nil {
		rights := make([]right, len(t.Rights))
		for i, r := range t.Rights {
			rights[i] = right(r)
		}
		c[cmp.Or(t.ClaimNames.Rights, "rights")] = rights
	}
	return c, nil
}
