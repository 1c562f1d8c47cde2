package natsconn

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/hyroute/hyroute/internal/pemfile"
	"github.com/hyroute/hyroute/internal/textfile"
)

// A credentialsFile names a .creds file. As in other NATS clients, the name may hold ~ and environment variables.
type credentialsFile string

func (f credentialsFile) option() nats.Option {
	return nats.UserJWT(func() (string, error) {
		o, err := f.read()
		if err != nil {
			return "", err
		}
		return o.UserJWT()
	}, func(nonce []byte) ([]byte, error) {
		o, err := f.read()
		if err != nil {
			return nil, err
		}
		return o.SignatureCB(nonce)
	})
}

func (f credentialsFile) read() (*nats.Options, error) {
	name := os.ExpandEnv(string(f))
	if rest, ok := strings.CutPrefix(name, "~"); ok {
		home, err := os.UserHomeDir()
		if err != nil {
			return nil, err
		}
		name = filepath.Join(home, rest)
	}
	text, err := textfile.Read(name)
	if err != nil {
		return nil, fmt.Errorf("load the NATS credentials: %w", err)
	}
	o := &nats.Options{}
	return o, nats.UserCredentialBytes(text)(o)
}

func (e External) clientCertificate() (tls.Certificate, error) {
	pair, err := pemfile.ReadKeyPair(e.Cert, e.Key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("load the NATS client certificate: %w", err)
	}
	return pair.TLS, nil
}

func (e External) rootCAs() (*x509.CertPool, error) {
	roots, _, err := pemfile.ReadRoots(e.CA, time.Now())
	if err != nil {
		return nil, fmt.Errorf("load the NATS CA: %w", err)
	}
	return roots, nil
}

// Warnings lists the broken blocks and expired certificates in files that CheckFiles accepts.
func (e External) Warnings() (all []string) {
	if e.CA != "" {
		_, all, _ = pemfile.ReadRoots(e.CA, time.Now())
	}
	if pair, err := pemfile.ReadKeyPair(e.Cert, e.Key); err == nil {
		all = append(all, pair.Warnings(time.Now())...)
	}
	return all
}
