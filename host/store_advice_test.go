package host

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/host/internal/store"
)

func rewriteBase(dir string, edit func(base []byte)) error {
	s, state, err := store.Open(dir, false)
	if err != nil {
		return err
	}
	edit(state.Base)
	return errors.Join(s.Replace(state.Base), s.Close())
}

func TestAdviceForAnUnreadableStoreKeepsTheKey(t *testing.T) {
	n := startNode(t)
	for cause, spoil := range map[string]func(dir string) error{
		"damaged at byte 0":    func(dir string) error { return os.Truncate(filepath.Join(dir, "state"), 3) },
		"store format 99":      func(dir string) error { return rewriteBase(dir, func(b []byte) { b[0] = 99 }) },
		"restore the snapshot": func(dir string) error { return rewriteBase(dir, func(b []byte) { b[len(b)-1]++ }) },
	} {
		dir := t.TempDir()
		state := filepath.Join(dir, "state")
		first := n.connect(t, Options{Store: dir})
		if err := errors.Join(first.Close(), spoil(dir)); err != nil {
			t.Fatal(err)
		}
		before, _ := os.ReadFile(state)
		_, err := Connect(testContext(t), n.url, Options{Store: dir})
		if code(err) != NotStored || !strings.Contains(err.Error(), cause) ||
			!strings.Contains(err.Error(), "move only the file "+state) {
			t.Errorf("%s: %v", cause, err)
		}
		if after, _ := os.ReadFile(state); !bytes.Equal(before, after) {
			t.Errorf("%s: the unreadable file was changed", cause)
		}
		if err := os.Rename(state, state+".old"); err != nil {
			t.Fatal(err)
		}
		if next := n.connect(t, Options{Store: dir}); next.URL() != first.URL() {
			t.Errorf("%s: following the advice changed %s to %s", cause, first.URL(), next.URL())
		}
	}
}

func TestStoreWithoutItsKeyGetsNoNewOne(t *testing.T) {
	n, dir := startNode(t), t.TempDir()
	first := n.connect(t, Options{Store: dir})
	key := filepath.Join(dir, keyFile)
	if err := errors.Join(first.Close(), os.Remove(key)); err != nil {
		t.Fatal(err)
	}
	_, err := Connect(testContext(t), n.url, Options{Store: dir})
	if code(err) != NotStored || !strings.Contains(err.Error(), "needs the key of "+first.URL()) {
		t.Errorf("Connect: %v", err)
	}
	if _, err := os.Stat(key); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a key was created: %v", err)
	}
}
