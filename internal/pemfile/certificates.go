package pemfile

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A certificate is a parsed CERTIFICATE block.
type certificate struct {
	*x509.Certificate
	place string
}

const certificateType = "CERTIFICATE"

// certificates returns the file's certificates, or an error if it has none. It adds a fault for each that is unusable.
func (f *File) certificates() (all []certificate, err error) {
	for _, block := range f.Blocks {
		if block.Type != certificateType {
			if strings.HasSuffix(block.Type, certificateType) || block.Type == "PKCS7" {
				f.addFault(block.Place, "the %s block is not read; convert it to a CERTIFICATE", block.Type)
			}
			continue
		}
		parsed, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			f.addFault(block.Place, "the CERTIFICATE block is damaged (%v)", err)
			continue
		}
		all = append(all, certificate{parsed, block.Place})
	}
	if all == nil {
		return nil, f.Lacks("a certificate")
	}
	return all, nil
}

// invalidAt says why the certificate's dates exclude a time, or returns "".
func (c certificate) invalidAt(now time.Time) string {
	switch {
	case now.After(c.NotAfter):
		return fmt.Sprintf("%s: the certificate expired at %s", c.place, c.NotAfter.Format(time.RFC3339))
	case now.Before(c.NotBefore):
		return fmt.Sprintf("%s: the certificate is not valid before %s", c.place, c.NotBefore.Format(time.RFC3339))
	}
	return ""
}

// mayHaveSigned reports whether c signed another certificate, or whether crypto/x509 cannot tell.
func (c certificate) mayHaveSigned(other certificate) bool {
	err := c.CheckSignature(other.SignatureAlgorithm, other.RawTBSCertificate, other.Signature)
	_, insecure := errors.AsType[x509.InsecureAlgorithmError](err)
	return err == nil || insecure || errors.Is(err, x509.ErrUnsupportedAlgorithm)
}

// checkSignatures adds a fault for each certificate whose issuer should be in the chain, but did not sign it. That
// finds a changed character and the intermediate of another chain. Clients accept intermediates in any order.
func (f *File) checkSignatures(chain []certificate) {
	for i, c := range chain {
		issuerNamed := slices.ContainsFunc(chain, func(issuer certificate) bool {
			return bytes.Equal(issuer.RawSubject, c.RawIssuer)
		})
		needsIssuer := len(chain) > 1 && (i == 0 || issuerNamed)
		signed := func(issuer certificate) bool { return issuer.mayHaveSigned(c) }
		if needsIssuer && !slices.ContainsFunc(chain, signed) {
			f.addFault(c.place, "no certificate in the file has signed this one; it or its issuer %q is damaged "+
				"or missing", c.Issuer)
		}
	}
}

// ReadRoots reads trusted certificates. Bundles often hold some that have expired, so the warnings mention dates only
// if no certificate is valid now.
func ReadRoots(name string, now time.Time) (roots *x509.CertPool, warnings []string, err error) {
	f, err := Read(name)
	if err != nil {
		return nil, nil, err
	}
	all, err := f.certificates()
	if err != nil {
		return nil, nil, err
	}
	roots = x509.NewCertPool()
	for _, c := range all {
		roots.AddCert(c.Certificate)
	}
	if !slices.ContainsFunc(all, func(c certificate) bool { return c.invalidAt(now) == "" }) {
		return roots, append(f.Faults, all[0].invalidAt(now)), nil
	}
	return roots, f.Faults, nil
}
