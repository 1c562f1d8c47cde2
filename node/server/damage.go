package server

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
	"github.com/hyroute/hyroute/node/internal/storage/natsfiles"
)

// fileStats is zero with external servers.
func (s *storage) fileStats() natsconn.FileStats {
	if s.embedded == nil {
		return natsconn.FileStats{}
	}
	return s.embedded.Files().Stats()
}

// copyIsComplete is false while a member's copy is damaged, or is being fetched.
func (s *storage) copyIsComplete() bool { return s.replicas == nil || s.replicas.Status().Err == nil }

// locateDamage adds the files that a report of a damaged journal is about.
func (s *storage) locateDamage(err error) error {
	folder := natsfiles.Folder(s.config.DataDir)
	journal := s.journalOptions().Stream
	dir, _ := folder.BlocksOf(journal)
	var kept []string
	for _, path := range folder.Kept() {
		if strings.Contains(filepath.Base(path), journal) {
			kept = append(kept, path)
		}
	}
	if len(kept) == 0 {
		return fmt.Errorf("%w; a file in %s is missing or incomplete", err, dir)
	}
	return fmt.Errorf("%w; a file in %s had bad records, and was kept as %s", err, dir, strings.Join(kept, " and "))
}
