package identity

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/hyroute/hyroute/internal/pemfile"
)

const (
	blockType   = "PRIVATE KEY"
	maxFileSize = 64 << 10
)

// Load reads a key from a PEM file with one PKCS#8 block, as Save and OpenSSL write it. It refuses a file that others
// may read or write.
func Load(path string) (*Key, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("identity: load a key: %w", err)
	}
	defer f.Close()
	stat, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("identity: load a key: %w", err)
	}
	// Windows has no Unix permission bits; Go only synthesizes them.
	if open := stat.Mode().Perm() & 0o077; open != 0 && runtime.GOOS != "windows" {
		return nil, fmt.Errorf("identity: %s: other users can access this key (mode %04o): run chmod 600 on it", path,
			stat.Mode().Perm())
	}
	text, err := io.ReadAll(io.LimitReader(f, maxFileSize))
	if err != nil {
		return nil, fmt.Errorf("identity: load a key: %w", err)
	}
	key, err := firstKey(pemfile.Parse(path, text))
	if err != nil {
		return nil, fmt.Errorf("identity: %w", err)
	}
	return key, nil
}

// Save writes k atomically to a new file that only its owner may read. If the file exists, the error is fs.ErrExist,
// because overwriting a key would lose its address.
func (k *Key) Save(path string) error {
	text, err := k.encodePEM()
	if err != nil {
		return err
	}
	temporary := filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+"."+rand.Text())
	f, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("identity: save a key: %w", err)
	}
	defer os.Remove(temporary)
	_, err = f.Write(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("identity: save a key: %w", err)
	}
	err = os.Link(temporary, path)
	if err != nil && !errors.Is(err, fs.ErrExist) {
		err = renameNew(temporary, path)
	}
	if err != nil {
		return fmt.Errorf("identity: save a key: %w", err)
	}
	return nil
}

// renameNew replaces os.Link on file systems without hard links. Its check that the target does not exist is not
// atomic.
func renameNew(from, to string) error {
	if _, err := os.Lstat(to); err == nil {
		return &fs.PathError{Op: "rename", Path: to, Err: fs.ErrExist}
	}
	return os.Rename(from, to)
}

// LoadOrNew loads the key at path. If there is no such file, it generates a key and saves it there. Two programs that
// do this at once get the same key.
func LoadOrNew(path string) (*Key, error) {
	key, err := Load(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return key, err
	}
	if key, err = New(); err != nil {
		return nil, err
	}
	err = key.Save(path)
	if errors.Is(err, fs.ErrExist) {
		return Load(path)
	}
	if err != nil {
		return nil, err
	}
	return key, nil
}

func (k *Key) encodePEM() ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(k.private)
	if err != nil {
		return nil, fmt.Errorf("identity: encode a key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: blockType, Bytes: der}), nil
}

// firstKey returns the key in the first readable block.
func firstKey(f *pemfile.File) (*Key, error) {
	f.Blocks = f.Blocks[:min(1, len(f.Blocks))]
	keys, err := f.PrivateKeys()
	if err != nil {
		return nil, err
	}
	private, ok := keys[0].(ed25519.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("%s: holds a %T, not an Ed25519 key", f.Blocks[0].Place, keys[0])
	}
	return fromPrivate(private), nil
}
