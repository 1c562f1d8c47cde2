package destinations

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/hyroute/hyroute/runtime/address"
)

// temporaryName returns a name that cannot be guessed. The name does not reveal its owner, but includes a hash from
// which a node can verify the owner, even after a restart.
func temporaryName(owner string) string {
	secret := rand.Text()
	if owner == "" {
		return secret
	}
	return secret + "-" + ownerHash(secret, owner)
}

// answersSuffix ends the name of a queue in which the node collects the answers to a client's requests.
const answersSuffix = "-answers"

// IsAnswerQueue reports whether a node made d for Request.Answers. It is also right for a peer's destination.
func IsAnswerQueue(d address.Destination) bool {
	return d.Temporary && strings.HasSuffix(d.Name, answersSuffix)
}

// splitTemporaryName splits a temporary address's name into its random part and its owner hash. The hash is empty if
// the address has no owner.
func splitTemporaryName(name string) (secret, has string) {
	secret, has, _ = strings.Cut(strings.TrimSuffix(name, answersSuffix), "-")
	if len(secret) != secretSize || len(has) != 2*ownerHashSize {
		return name, ""
	}
	return secret, has
}

// mayConsumeTemporary reports whether a client may consume from a temporary address: it is the owner, or the address
// has none.
func mayConsumeTemporary(name, owner string) bool {
	secret, has := splitTemporaryName(name)
	return has == "" || has == ownerHash(secret, owner)
}

// ownerHashSize is the length of an owner hash in bytes. secretSize is the length of the result of rand.Text.
const (
	ownerHashSize = 16
	secretSize    = 26
)

// ownerHash returns the owner hash, which ties the random part of a temporary name to its owner.
func ownerHash(secret, owner string) string {
	sum := sha256.Sum256([]byte(secret + " " + owner))
	return hex.EncodeToString(sum[:ownerHashSize])
}
