// Package turnrest makes credentials as in the TURN REST API (draft-uberti-behave-turn-rest-00), for the node's own
// TURN server and for those that share a secret with it. The user name holds the expiry time and the user, and the
// password is the HMAC of that name.
package turnrest

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"strconv"
	"time"
)

// DefaultLifetime is how long credentials are valid unless another time is set.
const DefaultLifetime = 24 * time.Hour

// Issue returns credentials for a user that expire after lifetime.
func Issue(key []byte, user string, lifetime time.Duration) (name, password string) {
	name = strconv.FormatInt(time.Now().Add(lifetime).Unix(), 10) + ":" + user
	return name, Password(key, name)
}

// Password returns the password for a user name. The draft prescribes SHA-1, which is still secure in an HMAC.
func Password(key []byte, name string) string {
	mac := hmac.New(sha1.New, key)
	mac.Write([]byte(name))
	return base64.StdEncoding.EncodeToString(mac.Sum(nil))
}
