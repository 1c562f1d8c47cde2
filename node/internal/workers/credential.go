package workers

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"net/url"
	"strconv"
	"strings"
	"time"
)

const (
	authScheme   = "Hyroute "
	proofHeader  = "Hyroute-Proof"
	maxClockSkew = 5 * time.Minute
)

// A purpose keeps a signature from being used in another step of the protocol.
type purpose string

const (
	purposeDial   purpose = "dial"   // the node opens a socket
	purposeAccept purpose = "accept" // the object accepts the socket
	purposeWake   purpose = "wake"   // the object asks the node to dial it
)

// A credential is the signed part of an Authorization header (docs/internals/worker-protocol.md).
type credential struct {
	domain, name, nonce string
	time                int64 // seconds since 1970
}

func newCredential(domain, name string) credential {
	return credential{domain: domain, name: name, nonce: rand.Text(), time: time.Now().Unix()}
}

// parseCredential parses an Authorization header. Missing fields stay empty, so that verification fails.
func parseCredential(header string) (c credential, signature string) {
	fields, _ := url.ParseQuery(strings.TrimPrefix(header, authScheme))
	c = credential{domain: fields.Get("domain"), name: fields.Get("name"), nonce: fields.Get("nonce")}
	c.time, _ = strconv.ParseInt(fields.Get("time"), 10, 64)
	return c, fields.Get("signature")
}

func (c credential) header(p purpose, secret string) string {
	return authScheme + url.Values{
		"domain": {c.domain}, "name": {c.name}, "nonce": {c.nonce}, "time": {strconv.FormatInt(c.time, 10)},
		"signature": {c.sign(p, secret)},
	}.Encode()
}

func (c credential) sign(p purpose, secret string) string {
	mac := hmac.New(sha256.New, []byte(strings.TrimSpace(secret)))
	lines := []string{"hyroute " + string(p), c.domain, c.name, strconv.FormatInt(c.time, 10), c.nonce}
	mac.Write([]byte(strings.Join(lines, "\n")))
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}

func (c credential) verify(p purpose, secret, signature string) bool {
	recent := time.Since(time.Unix(c.time, 0)).Abs() <= maxClockSkew
	return hmac.Equal([]byte(signature), []byte(c.sign(p, secret))) && recent
}
