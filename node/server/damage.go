package server

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
	"github.com/hyroute/hyroute/node/internal/storage/natsfiles"
)

// fileStats returns the results of the checks for damaged files. They are zero with external NATS servers.
func (s *storage) fileStats() natsconn.FileStats {
	if s.embedded == nil {
		return natsconn.FileStats{}
	}
	return s.embedded.Files().Stats()
}

// copyIsComplete returns false while this cluster member's replica of the data is damaged or is still being fetched.
func (s *storage) copyIsComplete() bool { return s.replicas == nil || s.replicas.Status().Err == nil }

// locateDamage extends an error about a damaged journal with the paths of the affected files or their folder.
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
