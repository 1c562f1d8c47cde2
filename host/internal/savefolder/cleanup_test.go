package savefolder

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/oserror"
	"github.com/hyroute/hyroute/internal/testbed"
)

var check = testbed.Check

func keyed(digit string) string { return ".hyroute-1-" + strings.Repeat(digit, 32) + ".part" }

// fill creates files, each a day newer than the one before. The last is from now.
func fill(t *testing.T, dir string, names ...string) {
	for i, name := range names {
		path, at := filepath.Join(dir, name), time.Now().AddDate(0, 0, i+1-len(names))
		check(t, os.WriteFile(path, []byte("x"), 0o600))
		check(t, os.Chtimes(path, at, at))
	}
}

func wantFiles(t *testing.T, dir string, want ...string) {
	t.Helper()
	var got []string
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		got = append(got, entry.Name())
	}
	if slices.Sort(want); !slices.Equal(got, want) {
		t.Errorf("the folder has %v, want %v", got, want)
	}
}

func TestUnusedPartialFilesExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, later := t.TempDir(), strings.Replace(keyed("c"), "-1-", "-2-", 1)
		fill(t, dir, "mine.part", later, temporaryName(), keyed("a"), keyed("b"))
		time.Sleep(maxIdle - 36*time.Hour)
		folder, err := Open(dir)
		check(t, err)
		defer folder.Close()
		wantFiles(t, dir, "mine.part", later, keyed("a"), keyed("b"))
		defer lockPartial(folder.root, keyed("a")).close(true)
		time.Sleep(48 * time.Hour)
		wantFiles(t, dir, "mine.part", later, keyed("a"))
	})
}

func TestFullDiskTakesUnusedPartialFiles(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skip(err)
	}
	defer full.Close()
	dir := t.TempDir()
	fill(t, dir, "mine", keyed("c"), keyed("b"), keyed("a"))
	root, err := os.OpenRoot(dir)
	check(t, err)
	defer root.Close()
	defer lockPartial(root, keyed("c")).close(true)
	deleteOldest(root)
	wantFiles(t, dir, "mine", keyed("c"), keyed("a"))
	if _, err := (&partial{root: root, file: full}).Write([]byte("x")); !oserror.IsDiskFull(err) {
		t.Errorf("got %v", err)
	}
	wantFiles(t, dir, "mine", keyed("c"))
}

func TestPartialFileIsNeverALink(t *testing.T) {
	dir := t.TempDir()
	fill(t, dir, "mine")
	if err := os.Symlink("mine", filepath.Join(dir, keyed("a"))); err != nil {
		t.Skip(err)
	}
	root, err := os.OpenRoot(dir)
	check(t, err)
	defer root.Close()
	if openPartial(root, strings.Repeat("a", 32)) != nil {
		t.Error("it opened the link")
	}
}
