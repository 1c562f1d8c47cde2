package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/hyroute/hyroute/internal/fsync"
)

// writeArchive calls write with the named file, or with stdout if name is "-". It writes to a temporary file that only
// the owner can read, and renames that file once it is complete and synced.
func writeArchive(name string, stdout io.Writer, write func(io.Writer) error) error {
	if name == "-" && isTerminal(stdout) {
		return usageError{errors.New("an archive is not for a terminal; name a file, or use a pipe")}
	} else if name == "-" {
		return write(stdout)
	}
	if err := refuseExisting(name); err != nil {
		return err
	}
	file, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*.part")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	if err = write(file); err == nil {
		err = file.Sync()
	}
	if err := cmp.Or(err, file.Close(), refuseExisting(name)); err != nil {
		return err
	}
	return fsync.Rename(file.Name(), name)
}

func refuseExisting(name string) error {
	_, err := os.Lstat(name)
	if err == nil {
		return fmt.Errorf("%s exists; export overwrites nothing", name)
	} else if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// An archiveInput is a file or a pipe.
type archiveInput struct {
	io.ReadCloser
	exposed bool // other users can read it
}

func openArchive(ctx context.Context, name string, stdin io.Reader) (archiveInput, error) {
	if name == "-" {
		return archiveInput{ReadCloser: interruptible(ctx, io.NopCloser(stdin))}, nil
	}
	file, err := os.Open(name)
	if err != nil {
		return archiveInput{}, err
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return archiveInput{ReadCloser: interruptible(ctx, file)}, nil
	}
	return archiveInput{file, info.Mode().Perm()&0o044 != 0 && runtime.GOOS != "windows"}, nil
}

// unreadable returns an input whose first read fails.
func unreadable(cause error) io.ReadCloser {
	r, w := io.Pipe()
	w.CloseWithError(cause)
	return r
}

// interruptible wraps in so that a blocked read returns when ctx ends. A signal can then interrupt a read from an idle
// pipe.
func interruptible(ctx context.Context, in io.ReadCloser) io.ReadCloser {
	r, w := io.Pipe()
	context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })
	go func() {
		defer in.Close()
		_, err := io.Copy(w, in)
		w.CloseWithError(err)
	}()
	return r
}
