package damagetest

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
)

const pageSize = 4096

// A fault changes the content of a file that is not empty. Nil stands for a removed file.
type fault struct {
	name  string
	apply func(content []byte, at int, random *rand.Rand) []byte
}

var changingFaults = []fault{
	{"flip a bit", func(content []byte, at int, random *rand.Rand) []byte {
		content[at] ^= 1 << random.IntN(8)
		return content
	}},
	{"zero a page", func(content []byte, at int, _ *rand.Rand) []byte {
		start := at / pageSize * pageSize
		clear(content[start:min(start+pageSize, len(content))])
		return content
	}},
}

var losingFaults = []fault{
	{"cut the tail", func(content []byte, at int, _ *rand.Rand) []byte { return content[:at] }},
	{"remove", func([]byte, int, *rand.Rand) []byte { return nil }},
}

var (
	raftGroup = regexp.MustCompile(`S-R3F-\w+`)
	number    = regexp.MustCompile(`\d+`)
	keyDraft  = regexp.MustCompile(`^\.hyroute\.key\.\w+`)
	bucket    = regexp.MustCompile(`KV_\w+`)
)

// kindOf names a file without what differs between files that play the same part.
func kindOf(path string) string {
	path = raftGroup.ReplaceAllString(filepath.ToSlash(path), "STREAM")
	path = bucket.ReplaceAllString(path, "BUCKET")
	path = keyDraft.ReplaceAllString(path, "KEY-DRAFT")
	path = strings.Replace(path, "meta.inf.new.tmp", "meta.inf.tmp", 1) // its name since nats-server 2.15.4
	return number.ReplaceAllString(path, "N")
}

// filesByKind lists the files of a data folder that are not empty.
func filesByKind(t *testing.T, folder string) map[string][]string {
	kinds := map[string][]string{}
	testbed.Check(t, fs.WalkDir(os.DirFS(folder), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil && info.Size() > 0 {
			kinds[kindOf(path)] = append(kinds[kindOf(path)], path)
		}
		return err
	}))
	return kinds
}

// A damage is what was done to a file.
type damage struct{ kind, path, fault, where string }

func (d damage) String() string { return fmt.Sprintf("%s: %s %s", d.path, d.fault, d.where) }

// damageFolder applies one fault. Half of the time it takes a file of messages, since those are most of the bytes.
func damageFolder(t *testing.T, folder string, random *rand.Rand) damage {
	suffix := []string{".blk", ""}[random.IntN(2)]
	return damageFile(t, folder, random, suffix, slices.Concat(changingFaults, losingFaults))
}

// damageFile applies one of the faults to a file whose kind has that suffix.
func damageFile(t *testing.T, folder string, random *rand.Rand, suffix string, faults []fault) damage {
	files := filesByKind(t, folder)
	kinds := slices.Sorted(maps.Keys(files))
	kinds = slices.DeleteFunc(kinds, func(kind string) bool { return !strings.HasSuffix(kind, suffix) })
	kind := kinds[random.IntN(len(kinds))]
	path := files[kind][random.IntN(len(files[kind]))]
	original, err := os.ReadFile(filepath.Join(folder, path))
	testbed.Check(t, err)
	for { // until the fault changes something, which zeros over zeros do not
		fault := faults[random.IntN(len(faults))]
		at := random.IntN(len(original))
		if random.IntN(4) == 0 { // the start of the first record, whose length and sequence are otherwise seldom hit
			at = random.IntN(min(len(original), 64))
		}
		changed := fault.apply(bytes.Clone(original), at, random)
		if bytes.Equal(changed, original) {
			continue
		}
		if changed == nil {
			testbed.Check(t, os.Remove(filepath.Join(folder, path)))
		} else {
			testbed.Check(t, os.WriteFile(filepath.Join(folder, path), changed, 0o600))
		}
		return damage{kind, path, fault.name, fmt.Sprintf("at byte %d of %d", at, len(original))}
	}
}
