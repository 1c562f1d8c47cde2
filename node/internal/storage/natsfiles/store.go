package natsfiles

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const (
	settingsFile    = "meta.inf"
	settingsSumFile = "meta.sum"
	blocksDir       = "msgs"
	indexFile       = "index.db"
	snapshotsDir    = "snapshots"
)

// A store is the directory of a stream, or of a Raft log.
type store struct {
	dir  string
	raft bool
}

func (s store) name() string { return filepath.Base(s.dir) }

func (s store) blockPath(number int) string {
	return filepath.Join(s.dir, blocksDir, strconv.Itoa(number)+".blk")
}

func (s store) indexPath() string { return filepath.Join(s.dir, blocksDir, indexFile) }

// blocks returns the numbers of the block files, in ascending order.
func (s store) blocks() (numbers []int) {
	for _, name := range namesIn(filepath.Join(s.dir, blocksDir)) {
		digits, isBlock := strings.CutSuffix(name, ".blk")
		number, err := strconv.Atoi(digits)
		if isBlock && err == nil {
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	return numbers
}

// subject returns the subject that all messages have, or nil if there are several or the settings are damaged.
func (s store) subject() *string {
	if s.raft {
		return new("")
	}
	var settings struct{ Subjects []string }
	text, intact := s.readSettings()
	if !intact || json.Unmarshal(text, &settings) != nil || len(settings.Subjects) != 1 {
		return nil
	}
	if strings.ContainsAny(settings.Subjects[0], "*>") {
		return nil
	}
	return &settings.Subjects[0]
}

func (s store) readSettings() (text []byte, intact bool) {
	text, _ = os.ReadFile(filepath.Join(s.dir, settingsFile)) // a file that cannot be read fails the comparison
	sum, _ := os.ReadFile(filepath.Join(s.dir, settingsSumFile))
	checksum := newChecksum(s.name())
	checksum.Write(text)
	return text, hex.EncodeToString(checksum.Sum(nil)) == string(sum)
}

func (s store) readBlock(number int) (blockParser, error) {
	content, err := os.ReadFile(s.blockPath(number))
	checksum := newChecksum(fmt.Sprintf("%s-%d", s.name(), number))
	return blockParser{content, checksum, s.subject()}, err
}

// checkBlock returns the damage of a block file or nil, and the sequence of its first message.
func (s store) checkBlock(number int, last bool) (*Damage, uint64) {
	path := s.blockPath(number)
	parser, err := s.readBlock(number)
	if err != nil {
		return s.unreadable(path, number, err), 0
	}
	block := parser.parse()
	if len(block.bad) == 0 {
		return nil, block.first
	}
	bad := block.bad[0]
	d := &Damage{File: path, Cause: fmt.Sprintf("no intact record from byte %d to %d", bad.start, bad.end)}
	d.store = s
	d.block = number
	d.Unfinished = last && bad.end == len(parser.content) && parser.unfinished(bad.start)
	// A member syncs its Raft logs at once, but the last file of a stream only now and then.
	d.AfterCrash = d.Unfinished || last && !s.raft
	return d, block.first
}

// checkSmallFiles checks a stream's settings, or the snapshots of a Raft log.
func (s store) checkSmallFiles() (found []Damage) {
	if !s.raft {
		if _, intact := s.readSettings(); intact {
			return nil
		}
		path := filepath.Join(s.dir, settingsFile)
		return []Damage{{File: path, Cause: "it does not match " + settingsSumFile, AfterCrash: true, store: s}}
	}
	for _, name := range namesIn(filepath.Join(s.dir, snapshotsDir)) {
		if !strings.HasPrefix(name, "snap.") || strings.HasSuffix(name, ".tmp") {
			continue
		}
		path := filepath.Join(s.dir, snapshotsDir, name)
		content, err := os.ReadFile(path)
		if err != nil {
			found = appendDamage(found, s.unreadable(path, 0, err))
		} else if !endsWithChecksum(content, s.name()) {
			found = append(found, Damage{File: path, Cause: "its checksum is wrong", store: s})
		}
	}
	return found
}

// indexIsCurrent reports whether NATS will start from the store's index, and so will not read the block files.
func (s store) indexIsCurrent(blocks []int) bool {
	index, err := os.ReadFile(s.indexPath())
	if err != nil || len(index) < 2*checksumSize || !endsWithChecksum(index, s.name()) {
		return false
	}
	last, err := os.ReadFile(s.blockPath(blocks[len(blocks)-1]))
	lastChecksum := index[len(index)-2*checksumSize : len(index)-checksumSize]
	return err == nil && bytes.HasSuffix(last, lastChecksum)
}

// namesIn lists a directory. It ignores errors, since NATS removes directories while it runs.
func namesIn(dir string) (names []string) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names
}
