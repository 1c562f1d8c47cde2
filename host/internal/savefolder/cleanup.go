package savefolder

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"time"

	"github.com/hyroute/hyroute/internal/diskspace"
)

const maxIdle = 7 * 24 * time.Hour

// partialName matches the partial files of this format version. Files of a later version are left to the release that
// wrote them.
var partialName = regexp.MustCompile(`^\.hyroute-(1-[0-9a-f]{32}|[A-Z2-7]{26})\.part$`)

// listPartials returns the partial files, oldest first.
func listPartials(root *os.Root) (files []fs.FileInfo) {
	entries, _ := fs.ReadDir(root.FS(), ".") // the folder may be write-only
	for _, entry := range entries {
		if partialName.MatchString(entry.Name()) {
			if info, err := root.Lstat(entry.Name()); err == nil {
				files = append(files, info)
			}
		}
	}
	slices.SortFunc(files, func(a, b fs.FileInfo) int { return a.ModTime().Compare(b.ModTime()) })
	return files
}

func deleteUnused(root *os.Root, file fs.FileInfo) bool {
	p := lockPartial(root, file.Name())
	return p != nil && p.close(false)
}

func deleteExpired(root *os.Root) {
	for _, file := range listPartials(root) {
		if time.Since(file.ModTime()) > maxIdle {
			deleteUnused(root, file)
		}
	}
}

// deleteOldest deletes the oldest partial file that is not in use, and reports whether there was one.
func deleteOldest(root *os.Root) bool {
	return slices.ContainsFunc(listPartials(root), func(file fs.FileInfo) bool { return deleteUnused(root, file) })
}

// hasRoom reports whether size bytes may fit on the disk, counting unused partial files as free space. It reports true
// if the free space is unknown.
func hasRoom(root *os.Root, size int64) bool {
	free, _, known := diskspace.Of(root.Name())
	if !known || size <= free {
		return true
	}
	for _, file := range listPartials(root) {
		p := lockPartial(root, file.Name())
		if p != nil {
			free += p.size
			p.close(true)
		}
	}
	return size <= free
}
