//go:build linux

package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/lan"
)

const nodePort = "8080"

// origin is how ends reach a node.
type origin struct {
	host string
	tls  *certificate // nil: plain HTTP
}

var lanOrigin = origin{host: lan.NodeIP}

func (o origin) String() string { return "http" + o.rest() }

func (o origin) socketURL() string { return "ws" + o.rest() + "/ws" }

// rest is what follows "http" or "ws".
func (o origin) rest() string {
	if o.tls != nil {
		return "s://" + o.host + ":" + nodePort
	}
	return "://" + o.host + ":" + nodePort
}

// trusted makes a Go or Node.js program trust the node's certificate.
func (o origin) trusted(command *exec.Cmd) *exec.Cmd {
	if o.tls != nil {
		command.Env = append(command.Env, "SSL_CERT_FILE="+o.tls.file, "NODE_EXTRA_CA_CERTS="+o.tls.file)
	}
	return command
}

// chromiumFlags make Chromium trust the node's certificate.
func (o origin) chromiumFlags() []string {
	if o.tls == nil {
		return nil
	}
	return []string{"--ignore-certificate-errors-spki-list=" + o.tls.keyHash}
}

// certificate is self-signed, and stored in temporary PEM files.
type certificate struct {
	file, keyFile string
	keyHash       string // SHA-256 of the public key, in base64
}

func newCertificate(host string) (*certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: host}, DNSNames: []string{host},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 2, 0),
	}
	signed, signErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, privateErr := x509.MarshalPKCS8PrivateKey(key)
	public, publicErr := x509.MarshalPKIXPublicKey(key.Public())
	folder, folderErr := os.MkdirTemp("", "tls-")
	if err := errors.Join(signErr, privateErr, publicErr, folderErr); err != nil {
		return nil, err
	}
	hash := sha256.Sum256(public)
	c := &certificate{
		file: filepath.Join(folder, "cert.pem"), keyFile: filepath.Join(folder, "key.pem"),
		keyHash: base64.StdEncoding.EncodeToString(hash[:]),
	}
	return c, errors.Join(
		os.WriteFile(c.file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed}), 0o600),
		os.WriteFile(c.keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600),
	)
}
