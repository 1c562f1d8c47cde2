package machine

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

const checksumSuffix = ".crc32"

// A diskCache is the folder in which wazero keeps the native code of one module: a subfolder for each version of
// wazero, with a file for each kind of processor. Each file gets a checksum beside it, because wazero's own leaves out
// the sizes and the functions' offsets, where a wrong byte would crash the process.
type diskCache string

// removeDamaged removes everything that wazero must not read.
func (c diskCache) removeDamaged() error {
	return c.eachEntry(func(path string) error {
		if isIntact(path) {
			return nil
		}
		return errors.Join(os.RemoveAll(path), os.RemoveAll(path+checksumSuffix))
	})
}

// writeChecksums records the checksums of the files that wazero has added since removeDamaged.
func (c diskCache) writeChecksums() error {
	return c.eachEntry(func(path string) error {
		if isIntact(path) {
			return nil
		}
		sum, err := checksumOf(path)
		if errors.Is(err, fs.ErrNotExist) { // another process has taken it for damaged, and writes it again
			return nil
		}
		if err != nil {
			return err
		}
		return os.WriteFile(path+checksumSuffix, []byte(sum), 0o600)
	})
}

// eachEntry visits the files of native code. Checksums and the temporary files of other processes have an extension.
func (c diskCache) eachEntry(visit func(path string) error) error {
	versions, err := listOrRemove(string(c))
	for _, version := range versions {
		entries, listErr := listOrRemove(version)
		err = errors.Join(err, listErr)
		for _, path := range entries {
			if filepath.Ext(path) == "" {
				err = errors.Join(err, visit(path))
			}
		}
	}
	return err
}

// listOrRemove returns the paths in a folder. It removes what is in the folder's place but cannot be listed.
func listOrRemove(folder string) ([]string, error) {
	entries, err := os.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, os.RemoveAll(folder)
	}
	var paths []string
	for _, entry := range entries {
		paths = append(paths, filepath.Join(folder, entry.Name()))
	}
	return paths, nil
}

func isIntact(path string) bool {
	recorded, err := os.ReadFile(path + checksumSuffix)
	if err != nil {
		return false
	}
	sum, err := checksumOf(path)
	return err == nil && sum == string(recorded)
}

func checksumOf(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	hash := crc32.NewIEEE()
	size, err := io.Copy(hash, file)
	return fmt.Sprintf("%08x %d\n", hash.Sum32(), size), err
}
