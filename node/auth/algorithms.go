package auth

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"errors"
	"fmt"
	"slices"

	"github.com/golang-jwt/jwt/v5"
)

const (
	minSecretBytes = 32 // RFC 7518 section 3.2
	minRSABits     = 2048
)

var (
	secretAlgorithms  = []string{"HS256", "HS384", "HS512"}
	rsaAlgorithms     = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"}
	ed25519Algorithms = []string{"EdDSA", "Ed25519"} // two names of one algorithm (RFC 9864)
	curveAlgorithms   = map[elliptic.Curve]string{
		elliptic.P256(): "ES256", elliptic.P384(): "ES384", elliptic.P521(): "ES512",
	}

	algorithms = slices.Concat(secretAlgorithms, rsaAlgorithms, []string{"ES256", "ES384", "ES512"}, ed25519Algorithms)
)

// signingMethod returns the implementation of an algorithm, which must be listed in algorithms.
func signingMethod(algorithm string) jwt.SigningMethod {
	if slices.Contains(ed25519Algorithms, algorithm) {
		return jwt.SigningMethodEdDSA
	}
	return jwt.GetSigningMethod(algorithm)
}

// algorithmsOf returns the algorithms that a key is used with, so that a token cannot choose one for another kind of
// key. The first is the default of Token.Sign.
func algorithmsOf(key any) ([]string, error) {
	switch k := key.(type) {
	case []byte:
		if len(k) < minSecretBytes {
			return nil, fmt.Errorf("the secret has %d bytes and needs at least %d; create one with `openssl rand -hex 32`",
				len(k), minSecretBytes)
		}
		if bytes.Contains(k, []byte("-----BEGIN")) {
			return nil, errors.New("a PEM key cannot be a shared secret; use auth.jwt.publicKey")
		}
		return secretAlgorithms, nil
	case *rsa.PrivateKey:
		return algorithmsOf(&k.PublicKey)
	case *ecdsa.PrivateKey:
		return algorithmsOf(&k.PublicKey)
	case *rsa.PublicKey:
		if k.N.BitLen() >= minRSABits {
			return rsaAlgorithms, nil
		}
	case *ecdsa.PublicKey:
		if algorithm := curveAlgorithms[k.Curve]; algorithm != "" {
			return []string{algorithm}, nil
		}
	case ed25519.PublicKey, ed25519.PrivateKey:
		return ed25519Algorithms, nil
	}
	return nil, errors.New("unsupported key: use RSA with at least 2048 bits, P-256, P-384, P-521 or Ed25519")
}
