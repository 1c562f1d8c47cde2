package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/filelock"
	"github.com/hyroute/hyroute/internal/fsync"
)

// Format is the version of the folder's layout.
const Format = 1

const (
	lockFile     = "hyroute.lock"
	manifestFile = "hyroute.json"
	keyFile      = "hyroute.key"
	keyIDFile    = "hyroute.key.id"
	clockFile    = "hyroute.clock"
	jetStreamDir = "jetstream"
)

// A Manifest says whose data a folder holds.
type Manifest struct {
	Format int    `json:"format"`
	Domain string `json:"domain"`
	Member string `json:"member,omitempty"` // its name in a cluster; empty for a single node
	// Checksum covers the fields above. It is missing in the folders of earlier releases. stored(0.4.0)
	Checksum string `json:"checksum,omitempty"`
}

func (m Manifest) checksum() string {
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(fmt.Appendf(nil, "%d %q %q", m.Format, m.Domain, m.Member)))
}

func (m Manifest) matchesChecksum() bool { return m.Checksum == "" || m.Checksum == m.checksum() }

// A Folder is an open, locked data folder.
type Folder struct {
	Manifest
	Path string
	Key  *identity.Key // nil for a member: a cluster keeps its key in JetStream
	New  bool          // it held no data before Open

	lock *os.File
}

// AdviseRestore adds the remedy to a report of damage.
func AdviseRestore(err error) error {
	return fmt.Errorf("%w; restore a backup (docs/durability.md#damaged-data)", err)
}

func damaged(cause error) error { return AdviseRestore(fmt.Errorf("it is damaged: %w", cause)) }

// damagedFor reports damage with the remedy that suits the node. A cluster member can copy its data from the others.
func damagedFor(want Manifest, cause error) error {
	if want.Member == "" {
		return damaged(cause)
	}
	return fmt.Errorf("it is damaged: %w; if the other members run, start this one with an empty folder and the same "+
		"--cluster-member (docs/cluster.md#replacing-a-member), and otherwise restore a backup", cause)
}

// A lockedError is filelock.ErrLocked with the remedy.
type lockedError struct{}

func (lockedError) Unwrap() error { return filelock.ErrLocked }

func (lockedError) Error() string {
	return "it is locked by another running node; stop that node, or choose another folder with --data"
}

// Open locks a folder, and initializes it for this domain and member if it holds no data. For a member, Open first
// calls admit, which may refuse; a new folder then stays free for another name.
func Open(path string, want Manifest, admit func(*Folder) error) (_ *Folder, err error) {
	if err := makeFolder(path); err != nil {
		return nil, err
	}
	f := &Folder{Path: path}
	if f.lock, err = filelock.Open(filepath.Join(path, lockFile)); errors.Is(err, filelock.ErrLocked) {
		return nil, lockedError{}
	} else if err != nil {
		return nil, err
	}
	if err := f.load(want, admit); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// makeFolder is os.MkdirAll, which says "file exists" about a folder that it cannot look up.
func makeFolder(path string) error {
	err := os.MkdirAll(path, 0o700)
	if errors.Is(err, fs.ErrExist) {
		_, err = os.Stat(path)
	}
	return err
}

func (f *Folder) load(want Manifest, admit func(*Folder) error) (err error) {
	if f.Manifest, err = Inspect(f.Path, want); err == nil && f.Format == 0 {
		f.Manifest = want
		f.Format = Format
		f.New = true
	}
	if err == nil && f.Member != "" {
		err = admit(f)
	}
	if err == nil && f.New {
		err = f.create()
	}
	if err != nil || f.Member != "" {
		return err
	}
	key := filepath.Join(f.Path, keyFile)
	// A restore or a volume mount may have widened the key's permissions. Load checks them.
	_ = os.Chmod(key, 0o600)
	f.Key, err = identity.Load(key)
	if err != nil && !unreadable(err) {
		return damaged(err)
	}
	return err
}

// unreadable reports whether the system has refused to open or read a file that may be intact.
func unreadable(err error) bool {
	_, refused := errors.AsType[*fs.PathError](err)
	return refused && !errors.Is(err, fs.ErrNotExist)
}

// Inspect returns a folder's manifest if it suits the node, and the zero value if the folder holds no data. It takes
// no lock and writes nothing.
func Inspect(path string, want Manifest) (m Manifest, err error) {
	streams, streamsErr := os.ReadDir(filepath.Join(path, jetStreamDir))
	text, err := os.ReadFile(filepath.Join(path, manifestFile))
	if errors.Is(err, fs.ErrNotExist) {
		if len(streams) > 0 {
			return m, damagedFor(want, errors.New(manifestFile+" is missing"))
		}
		return m, checkUnused(path)
	} else if err != nil {
		return m, err
	}
	switch err = json.Unmarshal(text, &m); {
	case !m.matchesChecksum():
		return m, damagedFor(want, errors.New(manifestFile+" does not match its checksum"))
	case m.Format > Format:
		return m, fmt.Errorf("a newer hyroute wrote it, in format %d; this version reads format %d", m.Format, Format)
	case err != nil || m.Format < 1 || m.Domain == "":
		return m, damagedFor(want, errors.New(manifestFile+" does not give the format and the domain"))
	case m.Domain != want.Domain:
		return m, fmt.Errorf("it belongs to the domain %s, not %s; use that --domain or another folder",
			m.Domain, want.Domain)
	case m.Member != "" && want.Member == "":
		return m, fmt.Errorf("it belongs to the cluster member %s and needs --cluster", m.Member)
	case m.Member == "" && want.Member != "":
		return m, errors.New("it belongs to a single node and cannot join a cluster; use an empty folder, " +
			"and move the data with hyroute export and import (docs/durability.md#moving-stored-data)")
	case errors.Is(streamsErr, fs.ErrNotExist):
		return m, damagedFor(want, errors.New(jetStreamDir+"/ is missing"))
	}
	return m, streamsErr
}

// checkUnused refuses a folder with files that a new node would destroy. The node overwrites position and reserve, and
// NATS moves the account folders $G and $SYS.
func checkUnused(path string) error {
	for _, name := range []string{"position", "reserve", "$G", "$SYS"} {
		if _, err := os.Lstat(filepath.Join(path, name)); err == nil {
			return fmt.Errorf("it has no %s, and a new node would replace its %q; "+
				"use the folder that has %[1]s, or an empty one", manifestFile, name)
		}
	}
	return nil
}

// create writes the manifest last, so that an interrupted first start can be repeated.
func (f *Folder) create() error {
	if err := os.MkdirAll(filepath.Join(f.Path, jetStreamDir), 0o700); err != nil {
		return err
	}
	if f.Member == "" {
		if _, err := identity.LoadOrNew(filepath.Join(f.Path, keyFile)); err != nil {
			return err
		}
	}
	f.Checksum = f.checksum()
	text, err := json.Marshal(f.Manifest)
	if err != nil {
		return err
	}
	return fsync.WriteFile(filepath.Join(f.Path, manifestFile), append(text, '\n'))
}

// ReplaceKey gives a single node another key.
func (f *Folder) ReplaceKey(key *identity.Key) error {
	path := filepath.Join(f.Path, keyFile)
	os.Remove(path + ".new") // left by an import that was killed
	if err := key.Save(path + ".new"); err != nil {
		return err
	}
	f.Key = key
	os.Remove(filepath.Join(f.Path, keyIDFile)) // CheckKey writes it again
	return fsync.Rename(path+".new", path)
}

// CheckKey returns an error if a single node's key is not the one that it had before. Any 32 bytes are a key, so only
// this comparison shows a changed bit.
func (f *Folder) CheckKey() error {
	path := filepath.Join(f.Path, keyIDFile)
	recorded, err := os.ReadFile(path)
	if unreadable(err) {
		return fmt.Errorf("cannot check the node's key: %w", err)
	}
	if err != nil {
		_ = fsync.WriteFile(path, []byte(f.Key.ID())) // on a full disk, a later start writes it
		return nil
	}
	if string(recorded) == f.Key.ID() {
		return nil
	}
	return fmt.Errorf("%s is damaged or was replaced: its ID is not the one in %s, so peer nodes will not know this "+
		"node. Restore both files from a backup, or delete %[2]s to accept the key", filepath.Join(f.Path, keyFile),
		path)
}

// ReadClock implements wallclock.File.
func (f *Folder) ReadClock() ([]byte, error) { return os.ReadFile(filepath.Join(f.Path, clockFile)) }

// WriteClock implements wallclock.File.
func (f *Folder) WriteClock(content []byte) error {
	return fsync.WriteFile(filepath.Join(f.Path, clockFile), content)
}

// Close unlocks the folder.
func (f *Folder) Close() { f.lock.Close() }
