package turn

import (
	"crypto/rand"
	"strconv"
	"strings"
	"time"

	"github.com/pion/stun/v4"
	"github.com/pion/turn/v5"

	"github.com/hyroute/hyroute/internal/turnrest"
)

// secret checks the credentials of package turnrest. The key is generated at each start, and never leaves the process.
type secret struct {
	key   []byte
	realm string
}

func newSecret(realm string) secret {
	key := make([]byte, 32)
	rand.Read(key) // never fails
	return secret{key: key, realm: realm}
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
func (s secret) authenticate(r *turn.RequestAttributes) (user string, key []byte, refusal refusalReason) {
	expiry, user, ok := readName(r.Username)
	if !ok || r.Realm != s.realm {
		return user, nil, refusedCredentials
	}
	if r.Method == stun.MethodAllocate && !time.Now().Before(expiry) {
		return user, nil, refusedExpired
	}
	return user, turn.GenerateAuthKey(r.Username, r.Realm, turnrest.Password(s.key, r.Username)), ""
}
