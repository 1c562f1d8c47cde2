package savefolder

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/hyroute/hyroute/host/internal/streams"
	"github.com/hyroute/hyroute/internal/filelock"
)

var errPartialChanged = errors.New("another program changed the partial file")

// A partial is a hidden file that is being written. It is locked, so that other processes leave it alone.
type partial struct {
	root      *os.Root
	name      string
	file      *os.File
	size      int64
	resumable bool
	written   streams.Checksums // of what the file should hold
}

func temporaryName() string { return ".hyroute-" + rand.Text() + ".part" }

// createTemporary creates a file that no later stream will look for.
func createTemporary(root *os.Root) (*partial, error) {
	name := temporaryName()
	file, err := root.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return nil, err
	}
	filelock.Lock(file) // where that fails, it does for the cleanup too
	return &partial{root: root, name: name, file: file}, nil
}

// openPartial opens or creates the file with a key. It returns nil if that cannot be locked.
func openPartial(root *os.Root, key string) *partial {
	name := ".hyroute-1-" + key + ".part"
	if file, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666); err == nil {
		if err := filelock.Lock(file); err != nil && !errors.Is(err, filelock.ErrLocked) {
			root.Remove(name) // without locks, nothing would ever use or delete it
		}
		file.Close()
	}
	p := lockPartial(root, name)
	if p != nil {
		p.resumable = true
	}
	return p
}

// lockPartial opens a file, or returns nil if that is in use or not a regular one.
func lockPartial(root *os.Root, name string) *partial {
	file, err := root.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return nil
	}
	if filelock.Lock(file) == nil {
		// Until then, another process may have completed and renamed it.
		opened, err := file.Stat()
		named, _ := root.Lstat(name)
		if err == nil && opened.Mode().IsRegular() && os.SameFile(opened, named) {
			return &partial{root: root, name: name, file: file, size: opened.Size()}
		}
	}
	file.Close()
	return nil
}

// resume cuts the file down to what the sender's begins with.
func (p *partial) resume(r *streams.Resumer) error {
	equal, err := r.Resume(p.file, p.size, &p.written)
	if err != nil {
		return err
	}
	p.size = equal
	if _, err = p.file.Seek(equal, io.SeekStart); err != nil {
		return err
	}
	return p.file.Truncate(equal)
}

// Write appends. On a full disk, it takes the space of partial files that are not in use.
func (p *partial) Write(b []byte) (written int, err error) {
	for {
		n, err := p.file.Write(b[written:])
		p.written.Add(b[written : written+n])
		written, p.size = written+n, p.size+int64(n)
		if !diskFull(err) || !deleteOldest(p.root) {
			return written, err
		}
	}
}

// publish gives the complete file a safe form of name, with a number added if that is taken.
func (p *partial) publish(name string) (string, error) {
	if err := p.file.Sync(); err != nil {
		p.resumable = false // the cache may hold bytes that the disk has lost
		return "", err
	}
	verified, err := p.verify()
	if err != nil {
		return "", err
	}
	if p.resumable {
		// A crash must not leave the key as a second link to the result, which a later stream would then change.
		temporary := temporaryName()
		if err := p.root.Rename(p.name, temporary); err != nil {
			return "", err
		}
		p.name, p.resumable = temporary, false
	}
	if !p.unchangedSince(verified) {
		return "", errPartialChanged
	}
	stem, extension := safeName(name)
	name = stem + extension
	for n := 1; ; n++ {
		if err := p.link(name); !errors.Is(err, fs.ErrExist) {
			return name, err
		}
		name = fmt.Sprintf("%s (%d)%s", stem, n, extension)
	}
}

// verify checks that the file holds what was written, since locks do not keep other programs out. It returns the file's
// state from before the check.
func (p *partial) verify() (fs.FileInfo, error) {
	info, err := p.file.Stat()
	if err != nil {
		return nil, err
	}
	p.size, err = p.written.Verify(context.Background(), p.file)
	if errors.Is(err, streams.ErrChanged) || err == nil && info.Size() != p.size {
		return nil, errPartialChanged
	}
	return info, err
}

// unchangedSince reports whether the file is as it was, and its name still leads to it.
func (p *partial) unchangedSince(before fs.FileInfo) bool {
	now, err := p.file.Stat()
	named, _ := p.root.Lstat(p.name)
	return err == nil && os.SameFile(now, named) && now.Size() == before.Size() && now.ModTime().Equal(before.ModTime())
}

// link gives the file a name, or fails with fs.ErrExist.
func (p *partial) link(name string) error {
	if err := p.root.Link(p.name, name); err == nil || errors.Is(err, fs.ErrExist) {
		return err
	}
	// Without hard links, as on FAT, the name is reserved first: a rename alone would replace another file.
	reserved, err := p.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	reserved.Close()
	if err = p.root.Rename(p.name, name); err != nil {
		p.root.Remove(name)
	}
	return err
}

// close reports whether it has deleted the file.
func (p *partial) close(keep bool) bool {
	defer p.file.Close()
	return !keep && p.root.Remove(p.name) == nil
}
