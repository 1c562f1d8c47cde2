package pemfile

import (
	"crypto"
	"crypto/x509"
	"os"
	"strings"
)

const privateKeyType = "PRIVATE KEY" // may follow a word such as RSA

// PrivateKeys returns the file's private keys, or an error if it has none. It adds a fault for each that is unusable.
func (f *File) PrivateKeys() (keys []crypto.Signer, err error) {
	for _, block := range f.Blocks {
		if !strings.HasSuffix(block.Type, privateKeyType) {
			continue
		}
		key, isKey := parsePrivateKey(block.Bytes).(crypto.Signer)
		switch {
		case isKey:
			keys = append(keys, key)
		case block.encrypted:
			f.addFault(block.Place, "the key is encrypted; remove the passphrase with `openssl pkey`")
		default:
			f.addFault(block.Place, "the %s block is damaged, or is no RSA, ECDSA or Ed25519 key in PKCS#8, PKCS#1 "+
				"or SEC 1", block.Type)
		}
	}
	if keys == nil {
		return nil, f.Lacks("a private key")
	}
	return keys, nil
}

// SingleKeyWarnings lists what is ignored in a file from which identity.Load has taken the first key.
func SingleKeyWarnings(name string) []string {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return nil
	}
	f, err := Read(name)
	if err != nil {
		return nil
	}
	for _, block := range f.Blocks[min(1, len(f.Blocks)):] {
		if strings.HasSuffix(block.Type, privateKeyType) {
			f.addFault(block.Place, "only the first key in the file is used")
		}
	}
	return f.Faults
}

// parsePrivateKey tries each format whatever the block's type says, as crypto/tls does. It returns nil if none fits.
func parsePrivateKey(der []byte) any {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		return key
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key
	}
	return nil
}
