// Package testcerts issues keys and certificates as PEM text. The same arguments give the same bytes.
package testcerts

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"time"
)

// Far is an expiry that no test reaches.
var Far = time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)

// A Certificate may serve for its name, and may sign others.
type Certificate struct {
	Key                   ed25519.PrivateKey
	Cert, Private, Public string // PEM

	template *x509.Certificate
}

// Issue returns a certificate whose key follows from its name. Without an issuer, it signs itself.
func Issue(name string, issuer *Certificate, expiry time.Time) *Certificate {
	seed := sha256.Sum256([]byte(name))
	c := &Certificate{Key: ed25519.NewKeyFromSeed(seed[:])}
	c.template = &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, DNSNames: []string{name},
		NotBefore: time.Unix(0, 0), NotAfter: expiry, IsCA: true, BasicConstraintsValid: true,
	}
	if issuer == nil {
		issuer = c
	}
	public := c.Key.Public()
	c.Cert = encoder("CERTIFICATE")(x509.CreateCertificate(nil, c.template, issuer.template, public, issuer.Key))
	c.Private = encoder("PRIVATE KEY")(x509.MarshalPKCS8PrivateKey(c.Key))
	c.Public = encoder("PUBLIC KEY")(x509.MarshalPKIXPublicKey(public))
	return c
}

func encoder(blockType string) func([]byte, error) string {
	return func(der []byte, err error) string {
		if err != nil {
			panic(err)
		}
		return string(pem.EncodeToMemory(&pem.Block{Type: blockType, Bytes: der}))
	}
}
