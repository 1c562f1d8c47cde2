package natsfiles

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
)

// verifiedVersions are the releases of nats-server whose private file formats this package was compared with. Even a
// patch release can change them. README.md says what to verify before adding one.
var verifiedVersions = []string{"2.15.3", "2.15.4"}

// KnowsVersion reports whether this package can judge the files of that release of nats-server.
func KnowsVersion(version string) bool { return slices.Contains(verifiedVersions, version) }

// compressed reports whether a block starts with NATS's mark of compression. As a length, the mark would exceed the
// largest message.
func compressed(block []byte) bool { return bytes.HasPrefix(block, []byte("cmp\x01")) }

func (s store) encrypted() bool {
	_, err := os.Stat(filepath.Join(s.dir, keyFile))
	return err == nil
}
