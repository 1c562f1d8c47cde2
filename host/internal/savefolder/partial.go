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
	"github.com/hyroute/hyroute/internal/oserror"
)

var errPartialChanged = errors.New("another program changed the partial file")

// A partial is a hidden file that is being written. It is locked, so that other processes neither use nor delete it.
type partial struct {
	root      *os.Root
	name      string
	file      *os.File
	size      int64
	resumable bool
	written   streams.Checksums // covers the bytes that the file should hold
}

func temporaryName() string { return ".hyroute-" + rand.Text() + ".part" }

// createTemporary creates a file that no later stream will look for.
func createTemporary(root *os.Root) (*partial, error) {
	name := temporaryName()
	file, err := root.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return nil, err
	}
	filelock.Lock(file) // if locking is unsupported, cleanup cannot lock and delete the file either
	return &partial{root: root, name: name, file: file}, nil
}

// openPartial opens or creates the resumable partial file with this key. It returns nil if the file cannot be locked.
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

// lockPartial opens and locks an existing file. It returns nil if that fails, or if the file is not a regular file.
func lockPartial(root *os.Root, name string) *partial {
	file, err := root.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return nil
	}
	if filelock.Lock(file) == nil {
		// Another process may have completed and renamed the file before the lock was acquired.
		opened, err := file.Stat()
		named, _ := root.Lstat(name)
		if err == nil && opened.Mode().IsRegular() && os.SameFile(opened, named) {
			return &partial{root: root, name: name, file: file, size: opened.Size()}
		}
	}
	file.Close()
	return nil
}

// resume truncates the file to the prefix that it has in common with the sender's file.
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

// Write appends to the file. If the disk is full, it deletes unused partial files, oldest first, and tries again.
func (p *partial) Write(b []byte) (written int, err error) {
	for {
		n, err := p.file.Write(b[written:])
		p.written.Add(b[written : written+n])
		written += n
		p.size += int64(n)
		if !oserror.IsDiskFull(err) {
			return written, err
		}
		deleted := deleteOldest(p.root)
		if !deleted {
			return written, err
		}
	}
}

// publish syncs and verifies the complete file, and gives it a safe form of name, with a number added if that name is
// taken. It returns the name that it used.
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
		// Rename the file first. Otherwise a crash could leave the keyed name as a second hard link to the result,
		// which a later stream would then modify.
		temporary := temporaryName()
		if err := p.root.Rename(p.name, temporary); err != nil {
			return "", err
		}
		p.name = temporary
		p.resumable = false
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

// unchangedSince reports whether the file still has the same size and modification time, and p.name still refers to it.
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

// close closes the file, and deletes it unless keep is true. It reports whether the file was deleted.
func (p *partial) close(keep bool) bool {
	defer p.file.Close()
	return !keep && p.root.Remove(p.name) == nil
}
