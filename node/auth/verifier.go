package auth

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/golang-jwt/jwt/v5"

	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/clientid"
	"github.com/hyroute/hyroute/runtime/jsontext"
)

const (
	maxTokenBytes = 16 << 10
	maxInfoBytes  = 1 << 10
	maxInfoDepth  = 32              // leaves room for the messages that contain it
	clockSkew     = 5 * time.Second // allowed for nbf; expiry is exact
)

var (
	errMalformed = unverified(invalidToken("it is not a well-formed JWT"))
	errAlgorithm = unverified(invalidToken("the algorithm (alg) must be one of " + strings.Join(algorithms, ", ")))
	// errUnknownKey may mean that the issuer has rotated its keys.
	errUnknownKey = unverified(invalidToken("it is not signed by a key that this node trusts"))
)

// An unverifiedError refuses a token that no trusted key has signed, so that it may be forged.
type unverifiedError struct{ error }

func (e unverifiedError) Unwrap() error { return e.error }

func unverified(refusal error) error { return unverifiedError{refusal} }

// looksLikeToken tells a JWT from a passcode. Base64 of a JSON object starts with "ey" or "ew".
func looksLikeToken(password string) bool {
	return strings.Count(password, ".") == 2 && len(password) > 30 &&
		(strings.HasPrefix(password, "ey") || strings.HasPrefix(password, "ew"))
}

// A signedToken is a JWT whose signature has not been checked.
type signedToken struct {
	header, claims object
	signed         string
	signature      []byte
}

func parseToken(text string) (t signedToken, err error) {
	parts := strings.Split(strings.TrimSpace(text), ".")
	if len(parts) != 3 {
		return t, errMalformed
	}
	var decoded [3][]byte
	for i, part := range parts {
		if decoded[i], err = base64.RawURLEncoding.DecodeString(strings.TrimRight(part, "=")); err != nil {
			return t, errMalformed
		}
	}
	if json.Unmarshal(decoded[0], &t.header) != nil || json.Unmarshal(decoded[1], &t.claims) != nil {
		return t, errMalformed
	}
	t.signed = parts[0] + "." + parts[1]
	t.signature = decoded[2]
	return t, nil
}

// A verifier checks tokens against the auth.jwt section.
type verifier struct {
	config destinations.JWT
	domain string
	keys   *keySet
}

// A verifiedToken holds the claims of a valid token.
type verifiedToken struct {
	Token
	issued  *jwt.NumericDate // nil: unknown
	claims  object
	info    string
	signer  string // the fingerprint of the key
	ignored error  // why a rights or names claim was ignored as belonging to another application
}

// verify checks the token of a proof.
func (v *verifier) verify(p proof) (*verifiedToken, error) {
	text := p.token
	if len(text) > maxTokenBytes {
		return nil, invalidToken(fmt.Sprintf("it is longer than %d bytes", maxTokenBytes))
	}
	if strings.HasPrefix(strings.TrimSpace(text), "Bearer ") {
		return nil, invalidToken(`remove the prefix "Bearer "`)
	}
	signed, err := parseToken(text)
	switch {
	case err != nil:
		return nil, err
	case !slices.Contains(algorithms, signed.header.text("alg")):
		return nil, errAlgorithm
	case v.config.Algorithm != "" && signingMethod(signed.header.text("alg")) != signingMethod(v.config.Algorithm):
		return nil, unverified(invalidToken("the algorithm (alg) must be " + v.config.Algorithm))
	}
	signer := v.keys.signer(signed, p.signer)
	switch {
	case signer == "":
		var expires *jwt.NumericDate
		if json.Unmarshal(signed.claims["exp"], &expires) == nil && expires != nil && expires.Before(time.Now()) {
			return nil, unverified(ErrExpired) // the token's key may have been retired since
		}
		return nil, errUnknownKey
	case signed.header.find("crit") != nil:
		return nil, invalidToken("critical header extensions (crit) are not supported")
	}
	t := &verifiedToken{claims: signed.claims, signer: signer}
	if err := v.checkClaims(t); err != nil {
		return nil, refusedUser(t.User, err)
	}
	return t, nil
}

// checkClaims reads and checks the claims of a token whose signature is valid.
func (v *verifier) checkClaims(t *verifiedToken) error {
	var expires, notBefore *jwt.NumericDate
	var audiences jwt.ClaimStrings
	_ = t.read("iat", &t.issued) // a malformed iat counts as missing
	err := cmp.Or(t.read("exp", &expires), t.read("nbf", &notBefore), t.read("aud", &audiences),
		t.read("iss", &t.Issuer), t.describeUser(v.config.Claims))
	if err != nil {
		return invalidToken(err.Error())
	}
	audience := v.config.Audience
	now := time.Now()
	if audience == "" && len(audiences) > 0 {
		audience = v.domain
	} else if len(audiences) == 0 { // Cognito's access tokens name the application only here
		audiences = []string{t.claims.text("client_id")}
	}
	if age := v.config.MaxAge; age > 0 && !validIssueTime(t.issued) {
		return invalidToken("auth.jwt.maxAge needs a time of issue (iat) in seconds that is not in the future")
	} else if age > 0 && expires != nil && t.issued.Add(age).Before(expires.Time) {
		expires = &jwt.NumericDate{Time: t.issued.Add(age)}
	}
	switch {
	case expires == nil:
		return invalidToken("the expiry time (exp) is missing")
	case !now.Before(expires.Time):
		return ErrExpired
	case expires.Year() > 9999:
		return invalidToken("exp must be in seconds since 1970, not milliseconds")
	case notBefore != nil && notBefore.After(now.Add(clockSkew)):
		return invalidToken("it is not valid yet (nbf)")
	case audience != "" && !slices.Contains(audiences, audience):
		return invalidToken(fmt.Sprintf("the audience (aud) must include %q", audience))
	case v.config.Issuer != "" && t.Issuer != v.config.Issuer:
		return invalidToken(fmt.Sprintf("the issuer (iss) must be %q", v.config.Issuer))
	}
	t.Expires = expires.Time
	return nil
}

// read decodes a claim, if it is present.
func (t *verifiedToken) read(claim string, into any) error {
	value := t.claims.find(claim)
	if value == nil {
		return nil
	}
	err := json.Unmarshal(value, into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("the claim %s cannot be a JSON %s", claim, wrong.Value)
	} else if err != nil {
		return fmt.Errorf("the claim %s has the wrong type", claim)
	}
	return nil
}

// describeUser reads the claims that have these names.
func (t *verifiedToken) describeUser(names destinations.Claims) error {
	return cmp.Or(t.readUser(names.User), t.readRights(names.Rights), t.readNames(names.Names), t.readInfo(names.Info))
}

func (t *verifiedToken) readUser(configured string) error {
	claim := cmp.Or(configured, "sub")
	var id json.Number
	err := t.read(claim, &t.User)
	if err != nil && configured != "" && t.read(claim, &id) == nil { // unlike sub, other ids may be numbers
		t.User = id.String()
		err = nil
	}
	err = cmp.Or(err, clientid.CheckUser(t.User, claim))
	if err != nil {
		t.User = "" // a refusal would log it
	}
	return err
}

// readRights reads the rights claim. It refuses a malformed claim only if that was evidently written for this node.
func (t *verifiedToken) readRights(configured string) (err error) {
	value := t.claims.find(cmp.Or(configured, "rights"))
	if value == nil || switchedOff(configured) {
		return nil
	}
	if t.Rights, err = parseRights(value); err != nil && configured == "" && !resemblesRights(value) {
		t.ignored = err
		err = nil
	}
	return err
}

// readNames reads the names claim. It refuses a malformed claim only if the configuration names that claim.
func (t *verifiedToken) readNames(configured string) error {
	if switchedOff(configured) {
		return nil
	}
	err := cmp.Or(t.read(cmp.Or(configured, "names"), &t.Names), checkNames(t.Names))
	if err != nil && configured == "" {
		t.Names = nil
		t.ignored = cmp.Or(t.ignored, err)
		err = nil
	}
	return err
}

// readInfo reads the claim that other clients see beside the user.
func (t *verifiedToken) readInfo(configured string) error {
	claim := cmp.Or(configured, "info")
	value := t.claims.find(claim)
	if value == nil || switchedOff(configured) {
		return nil
	}
	var compact bytes.Buffer
	_ = json.Compact(&compact, value) // it was read from JSON
	scanner := jsontext.Scanner{JSON: compact.Bytes()}
	switch {
	case compact.Len() > maxInfoBytes:
		return fmt.Errorf("the claim %s has %d bytes of JSON; the limit is %d", claim, compact.Len(), maxInfoBytes)
	case !utf8.Valid(value) || scanner.Value(maxInfoDepth) != "":
		return fmt.Errorf("the claim %s must be JSON in UTF-8, at most %d levels deep", claim, maxInfoDepth)
	}
	t.info = compact.String()
	return nil
}

// switchedOff reports whether a configured claim name is one of the words that the configuration reads as false.
func switchedOff(claim string) bool {
	return slices.Contains([]string{"off", "false", "no"}, strings.ToLower(claim))
}
