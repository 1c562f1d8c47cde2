package server

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

const unchecked = "cannot tell whether the journal has lost its end"

func TestShortJournalNeverStartsInSilence(t *testing.T) {
	original := t.TempDir()
	n := start(t, "", withData(original))
	older := must(os.ReadFile(filepath.Join(original, "position")))
	for range 20 {
		n.enqueue("order")
	}
	n.Close()
	journal := func(dir, pattern string) string {
		return must(filepath.Glob(filepath.Join(dir, "jetstream/*/streams/*journal", pattern)))[0]
	}
	positions := map[string]func(string) error{
		"missing": os.Remove,
		"empty":   func(path string) error { return os.Truncate(path, 0) },
		"older":   func(path string) error { return os.WriteFile(path, older, 0) },
		"damaged": func(path string) error { return os.Truncate(path, 13) },
	}
	journals := map[string]func(string) error{
		"whole":   func(string) error { return nil },
		"missing": func(dir string) error { return os.RemoveAll(journal(dir, "")) },
		"halved": func(dir string) error {
			block := journal(dir, "msgs/*.blk")
			index := journal(dir, "msgs/index.db") // a crash leaves none, and it would show the loss
			return errors.Join(os.Remove(index), os.Truncate(block, must(os.Stat(block)).Size()/2))
		},
	}
	for position, changePosition := range positions {
		for state, changeJournal := range journals {
			t.Run(position+" position, "+state+" journal", func(t *testing.T) {
				dir := copyFolder(t, original)
				check(t, changePosition(filepath.Join(dir, "position")))
				check(t, changeJournal(dir))
				if position == "older" && state == "missing" {
					contains(t, refusal(Config{DataDir: dir}), "damaged")
					return
				}
				n := start(t, "", withData(dir))
				if contains(t, n.log.String(), unchecked); state == "whole" {
					contains(t, n.get(Metrics, "/metrics"), "\nhyroute_messages_waiting 20\n")
				}
				n.Close()
				if log := start(t, "", withData(dir)).log.String(); strings.Contains(log, unchecked) {
					t.Errorf("the next start warned again:\n%s", log)
				}
			})
		}
	}
	if strings.Contains(n.log.String(), unchecked) {
		t.Errorf("the first start warned:\n%s", &n.log)
	}
}

func TestMissingPositionBucketIsReported(t *testing.T) {
	t.Parallel()
	servers := externalNATS(t)
	for _, missing := range []bool{false, false, true, false} {
		n := start(t, "", servers)
		if strings.Contains(n.log.String(), unchecked) {
			t.Fatalf("a false alarm:\n%s", &n.log)
		}
		n.enqueue("order")
		if n.Close(); missing {
			conn := must((&storage{config: &n.config}).connect(timeouts.Long))
			check(t, conn.JetStream.DeleteKeyValue(t.Context(), conn.Name("journal_position")))
			conn.Close()
			n = start(t, "", servers)
			contains(t, n.log.String(), unchecked)
			n.Close()
		}
	}
}
