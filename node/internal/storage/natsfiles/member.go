package natsfiles

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hyroute/hyroute/internal/fsync"
)

const (
	// incompleteFile, in keptDir, says why a member must fetch its copy again, although its bad records are gone.
	incompleteFile = "incomplete"
	// choiceFile is what an operator creates to make this member's copy the source for the others.
	choiceFile = "keep-this-copy"
)

func (f Folder) incompletePath() string { return filepath.Join(f.KeptDir(), incompleteFile) }

// MarkIncomplete records that the copy is about to lose records, until SetAllAside or TakeChoice.
func (f Folder) MarkIncomplete(cause string) error {
	if err := os.MkdirAll(f.KeptDir(), 0o700); err != nil {
		return err
	}
	return fsync.WriteFile(f.incompletePath(), []byte(cause))
}

// Incomplete returns the cause that MarkIncomplete has recorded, or "".
func (f Folder) Incomplete() (cause string, err error) {
	text, err := os.ReadFile(f.incompletePath())
	return string(text), unlessMissing(err)
}

// ChoicePath returns the file with which an operator chooses this copy.
func (f Folder) ChoicePath() string { return filepath.Join(string(f), choiceFile) }

// Chosen reports whether the file at ChoicePath exists.
func (f Folder) Chosen() (bool, error) { return exists(f.ChoicePath()) }

// TakeChoice makes a repaired copy count as whole. It removes the operator's file, which applies only once.
func (f Folder) TakeChoice() error {
	if err := unlessMissing(os.Remove(f.incompletePath())); err != nil {
		return err
	}
	return os.Remove(f.ChoicePath())
}

// exists reports whether a file exists. It fails if the file system cannot tell.
func exists(path string) (bool, error) {
	_, err := os.Stat(path)
	return err == nil, unlessMissing(err)
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
