package natsconn

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"time"
)

// mutualTLS derives one certificate from the secret, which each member presents and demands. A route password alone
// would travel in the clear, as would the messages and passcodes that cross between nodes.
//
// With an old secret, the member also trusts that secret's certificate, and presents a chain in which the old key signs
// the new one. A member that knows only one of the two secrets can verify that chain.
func mutualTLS(secret, oldSecret, domain string) (*tls.Config, error) {
	current, err := deriveAuthority(secret, domain)
	if err != nil {
		return nil, err
	}
	chain := [][]byte{current.certificate.Raw}
	trusted := x509.NewCertPool()
	trusted.AddCert(current.certificate)
	if oldSecret != "" {
		old, err := deriveAuthority(oldSecret, domain)
		if err != nil {
			return nil, err
		}
		link, err := old.crossSign(current)
		if err != nil {
			return nil, err
		}
		chain = append(chain, link)
		trusted.AddCert(old.certificate)
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ServerName: clusterName,
		Certificates: []tls.Certificate{{Certificate: chain, PrivateKey: current.key}},
		RootCAs:      trusted, ClientCAs: trusted, ClientAuth: tls.RequireAndVerifyClientCert,
	}, nil
}

// An authority is the key and the self-signed certificate that follow from a secret.
type authority struct {
	key         ed25519.PrivateKey
	certificate *x509.Certificate
}

func deriveAuthority(secret, domain string) (a authority, err error) {
	seed, err := hkdf.Key(sha256.New, []byte(secret), []byte(domain), "hyroute cluster route", ed25519.SeedSize)
	if err != nil {
		return a, err
	}
	a.key = ed25519.NewKeyFromSeed(seed)
	template := authorityTemplate()
	template.DNSNames = []string{clusterName}
	der, err := x509.CreateCertificate(rand.Reader, template, template, a.key.Public(), a.key)
	if err != nil {
		return a, err
	}
	a.certificate, err = x509.ParseCertificate(der)
	return a, err
}

// crossSign returns an intermediate certificate for the key of other. It has no DNS name, because Go takes a second
// certificate with the same subject, key and names for a loop in the chain.
func (a authority) crossSign(other authority) ([]byte, error) {
	return x509.CreateCertificate(rand.Reader, authorityTemplate(), a.certificate, other.key.Public(), a.key)
}

func authorityTemplate() *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: clusterName},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC),
		IsCA: true, BasicConstraintsValid: true, SubjectKeyId: []byte(clusterName),
	}
}
