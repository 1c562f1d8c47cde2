package pemfile

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A KeyPair is a certificate chain with the private key of its first certificate.
type KeyPair struct {
	TLS tls.Certificate

	chain  []certificate
	faults []string
}

// ReadKeyPair reads a chain and its key. One file may hold both.
func ReadKeyPair(certFile, keyFile string) (*KeyPair, error) {
	certs, err := Read(certFile)
	if err != nil {
		return nil, err
	}
	chain, err := certs.certificates()
	if err != nil {
		return nil, err
	}
	keys := certs
	if keyFile != certFile {
		keys, err = Read(keyFile)
	}
	if err != nil {
		return nil, err
	}
	candidates, err := keys.PrivateKeys()
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(candidates, chain[0].belongsTo)
	if i < 0 {
		mismatch := fmt.Sprintf("%s: the first certificate does not match the key in %s", chain[0].place, keyFile)
		return nil, errors.New(strings.Join(append(faultsOf(certs, keys), mismatch), "; "))
	}
	if len(certs.Faults) == 0 { // a broken block would be reported twice
		certs.checkSignatures(chain)
	}
	pair := &KeyPair{chain: chain, faults: faultsOf(certs, keys)}
	pair.TLS = tls.Certificate{Leaf: chain[0].Certificate, PrivateKey: candidates[i]}
	for _, block := range certs.Blocks {
		// A certificate that crypto/x509 refuses is still sent, because other clients may need and accept it.
		if block.Type == certificateType && (pair.TLS.Certificate != nil || bytes.Equal(block.Bytes, chain[0].Raw)) {
			pair.TLS.Certificate = append(pair.TLS.Certificate, block.Bytes)
		}
	}
	return pair, nil
}

func faultsOf(certs, keys *File) []string {
	if certs == keys {
		return certs.Faults
	}
	return slices.Concat(certs.Faults, keys.Faults)
}

func (c certificate) belongsTo(key crypto.Signer) bool {
	public, ok := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(c.PublicKey)
}

// Warnings lists why a peer may refuse the pair at a time: broken blocks, and certificates that are not valid then.
func (p *KeyPair) Warnings(now time.Time) []string {
	all := slices.Clone(p.faults)
	for _, c := range p.chain {
		if warning := c.invalidAt(now); warning != "" {
			all = append(all, warning)
		}
	}
	return all
}

// DropsIssuerOf reports whether p has only one certificate, and an earlier chain has the intermediate that signed it.
func (p *KeyPair) DropsIssuerOf(earlier *KeyPair) bool {
	return len(p.chain) == 1 && slices.ContainsFunc(earlier.chain[1:], func(c certificate) bool {
		isRoot := bytes.Equal(c.RawSubject, c.RawIssuer)
		return !isRoot && c.mayHaveSigned(p.chain[0])
	})
}

// Expiry returns the earliest expiry in the chain.
func (p *KeyPair) Expiry() time.Time {
	return slices.MinFunc(p.chain, func(a, b certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
}
