package natsfiles

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hyroute/hyroute/internal/fsync"
)

const (
	// incompleteFile, in keptDir, says why a member must fetch its copy again, although its bad records are gone.
	incompleteFile = "incomplete"
	// choiceFile is what an operator creates to make this member's copy the source for the others.
	choiceFile = "keep-this-copy"
)

func (f Folder) incompletePath() string { return filepath.Join(f.KeptDir(), incompleteFile) }

// A Loss says why a member's copy is incomplete.
type Loss struct {
	Cause   string
	Streams []string // those that lack messages
}

// MarkIncomplete records a loss, until SetAllAside or TakeChoice.
func (f Folder) MarkIncomplete(loss Loss) error {
	if err := os.MkdirAll(f.KeptDir(), 0o700); err != nil {
		return err
	}
	lines := append([]string{loss.Cause}, loss.Streams...)
	return fsync.WriteFile(f.incompletePath(), []byte(strings.Join(lines, "\n")))
}

// Incomplete returns what MarkIncomplete has recorded, or nil.
func (f Folder) Incomplete() (*Loss, error) {
	text, err := os.ReadFile(f.incompletePath())
	if err != nil || len(text) == 0 {
		return nil, unlessMissing(err)
	}
	lines := strings.Split(string(text), "\n")
	return &Loss{lines[0], lines[1:]}, nil
}

// RaftGroups returns the names of the Raft groups of these streams.
func (f Folder) RaftGroups(streams []string) (groups []string, err error) {
	stores, err := f.stores()
	if err != nil {
		return nil, err
	}
	logs, err := raftLogs(stores)
	for _, stream := range streams {
		if log, ok := logs[stream]; ok {
			groups = append(groups, log.name())
		}
	}
	return groups, err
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
