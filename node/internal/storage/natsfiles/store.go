package natsfiles

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
)

const (
	settingsFile    = "meta.inf"
	settingsSumFile = "meta.sum"
	// stagedSettingsFile is where nats-server 2.15.4 keeps new settings until it has written their checksum.
	stagedSettingsFile = "meta.inf.new"
	keyFile            = "meta.key"
	temporarySuffix    = ".tmp" // NATS ignores files with this ending
	blocksDir          = "msgs"
	indexFile          = "index.db"
	snapshotsDir       = "snapshots"
	clusterLog         = "_meta_" // the Raft log that lists the streams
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

func blockNumber(name string) (number int, isBlock bool) {
	digits, hasSuffix := strings.CutSuffix(name, ".blk")
	number, err := strconv.Atoi(digits)
	return number, hasSuffix && err == nil
}

// LastBlock returns the name of the block file to which NATS appends, or "" if a directory has none.
func LastBlock(entries []fs.DirEntry) (name string) {
	highest := -1
	for _, entry := range entries {
		number, isBlock := blockNumber(entry.Name())
		if isBlock && number > highest {
			highest = number
			name = entry.Name()
		}
	}
	return name
}

// blocks returns the numbers of the block files, in ascending order.
func (s store) blocks() (numbers []int, err error) {
	names, err := namesIn(filepath.Join(s.dir, blocksDir))
	for _, name := range names {
		if number, isBlock := blockNumber(name); isBlock {
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	return numbers, err
}

// snapshots returns the paths of a Raft log's snapshots.
func (s store) snapshots() (paths []string, err error) {
	names, err := namesIn(filepath.Join(s.dir, snapshotsDir))
	for _, name := range names {
		if strings.HasPrefix(name, "snap.") && !strings.HasSuffix(name, temporarySuffix) {
			paths = append(paths, filepath.Join(s.dir, snapshotsDir, name))
		}
	}
	return paths, err
}

// IsJournal reports whether a stream loses only its oldest messages, so that any gap in it is damage. Buckets deny
// deletion too, but replace values.
func IsJournal(settings *server.StreamConfig) bool {
	return settings.DenyDelete && !settings.AllowRollup
}

// readSettings returns nil if the file is missing or does not match the checksum.
func (s store) readSettings(file string) (*server.StreamConfig, error) {
	text, err := os.ReadFile(filepath.Join(s.dir, file))
	if err != nil {
		return nil, unlessMissing(err)
	}
	sum, err := os.ReadFile(filepath.Join(s.dir, settingsSumFile))
	if err != nil {
		return nil, unlessMissing(err)
	}
	checksum := newChecksum(s.name())
	checksum.Write(text)
	if hex.EncodeToString(checksum.Sum(nil)) != string(sum) {
		return nil, nil
	}
	var read server.StreamConfig
	_ = json.Unmarshal(text, &read) // settings in an unknown format are intact, and say nothing
	return &read, nil
}

// subject returns the subject that all messages have, or nil if there are several or the settings are damaged.
func (s store) subject() (*string, error) {
	if s.raft {
		return new(""), nil
	}
	settings, err := s.readSettings(settingsFile)
	if settings == nil || len(settings.Subjects) != 1 || strings.ContainsAny(settings.Subjects[0], "*>") {
		return nil, err
	}
	return &settings.Subjects[0], nil
}

func (s store) readBlock(number int) (blockParser, error) {
	subject, err := s.subject()
	if err != nil {
		return blockParser{}, err
	}
	content, err := os.ReadFile(s.blockPath(number))
	checksum := newChecksum(fmt.Sprintf("%s-%d", s.name(), number))
	return blockParser{content: content, checksum: checksum, subject: subject}, err
}

// A checkedFile is the result of checkBlock.
type checkedFile struct {
	parsedBlock
	damage  *Damage // nil if there is none
	torn    bool    // a power cut can have left all its bad spans
	unknown bool    // it cannot be read, or has an unknown format
}

// checkBlock checks a block file as one whose every write was synced. A missing file has no damage, since NATS removes
// files while it runs. Nor has a file in an unknown format.
func (s store) checkBlock(number int, last bool) (checkedFile, error) {
	parser, err := s.readBlock(number)
	if err != nil || compressed(parser.content) || s.encrypted() {
		return checkedFile{unknown: !errors.Is(err, fs.ErrNotExist)}, unlessMissing(err)
	}
	file := checkedFile{parsedBlock: parser.parse()}
	if len(file.bad) == 0 {
		return file, nil
	}
	bad := file.bad[0]
	unfinished := last && parser.lastWriteTorn(bad)
	file.torn = !slices.ContainsFunc(file.bad, func(bad span) bool { return !parser.torn(bad) })
	file.damage = &Damage{
		File: s.blockPath(number), Cause: fmt.Sprintf("no intact record from byte %d to %d", bad.start, bad.end),
		Unfinished: unfinished, Recoverable: unfinished, store: s, block: number,
	}
	return file, nil
}

// checkSmallFiles checks a stream's settings, or the snapshots of a Raft log.
func (s store) checkSmallFiles() ([]Damage, error) {
	switch {
	case s.encrypted():
		return nil, nil
	case s.raft:
		return s.checkSnapshots()
	default:
		return s.checkSettings()
	}
}

func (s store) checkSettings() ([]Damage, error) {
	current, err := s.readSettings(settingsFile)
	if current != nil || err != nil {
		return nil, err
	}
	interrupted, err := s.settingsInterrupted()
	if err != nil {
		return nil, err
	}
	return []Damage{{
		File: filepath.Join(s.dir, settingsFile), Cause: "it does not match " + settingsSumFile,
		Unfinished: interrupted, Recoverable: true, store: s,
	}}, nil
}

func (s store) checkSnapshots() (found []Damage, err error) {
	paths, err := s.snapshots()
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if unlessMissing(err) != nil {
			return nil, err
		}
		if err == nil && !endsWithChecksum(content, s.name()) {
			found = append(found, Damage{File: path, Cause: "its checksum is wrong", store: s})
		}
	}
	return found, err
}

// namesIn lists a directory. A missing one is empty, since NATS removes directories while it runs.
func namesIn(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names, unlessMissing(err)
}
