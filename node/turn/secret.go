package turn

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha1"
	"encoding/base64"
	"strconv"
	"strings"
	"time"

	"github.com/pion/stun/v4"
	"github.com/pion/turn/v5"
)

// secret issues and checks credentials as in the TURN REST API (draft-uberti-behave-turn-rest-00). The user name holds
// the expiry time and the user, and the password is the HMAC of that name. The key never leaves the process. That of
// the node's own server is generated at each start.
type secret struct {
	key   []byte
	realm string
}

func newSecret(realm string) secret {
	key := make([]byte, 32)
	rand.Read(key) // never fails
	return secret{key: key, realm: realm}
}

// issue returns credentials for a user that expire after lifetime.
func (s secret) issue(user string, lifetime time.Duration) (name, password string) {
	name = strconv.FormatInt(time.Now().Add(lifetime).Unix(), 10) + ":" + user
	return name, s.password(name)
}

// password returns the password for a user name. The draft prescribes SHA-1, which is still secure in an HMAC.
func (s secret) password(name string) string {
	mac := hmac.New(sha1.New, s.key)
	mac.Write([]byte(name))
	return base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// readName splits a user name into its expiry time and its user.
func readName(name string) (expiry time.Time, user string, ok bool) {
	until, user, found := strings.Cut(name, ":")
	seconds, err := strconv.ParseInt(until, 10, 64)
	if !found || err != nil {
		return time.Time{}, "", false
	}
	return time.Unix(seconds, 0), user, true
}

// authenticate returns the user and the key of a request, or why it is refused. Expired credentials cannot create an
// allocation, but can keep an existing one alive, because a peer connection has no way to replace its credentials.
func (s secret) authenticate(r *turn.RequestAttributes) (user string, key []byte, refusal Refusal) {
	expiry, user, ok := readName(r.Username)
	if !ok || r.Realm != s.realm {
		return user, nil, RefusedCredentials
	}
	if r.Method == stun.MethodAllocate && !time.Now().Before(expiry) {
		return user, nil, RefusedExpired
	}
	return user, turn.GenerateAuthKey(r.Username, r.Realm, s.password(r.Username)), ""
}
