package natsfiles

import (
	"bytes"
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/nats-io/nats-server/v2/server"
)

// commitFile has an index up to which the cluster's own Raft log is committed. The logs of streams have no such file.
const commitFile = "commit.idx"

// The operations on a stream that remove messages. All others store one.
const (
	purgeOperation  = 5
	deleteOperation = 6
)

// A raftLog is what NATS can recover from a Raft log: its snapshot, and the entries that follow without a gap.
type raftLog struct {
	stream   server.StreamReplicatedState // in the snapshot; zero without one
	changes                               // of the entries
	last     uint64                       // the index of the last entry, or of the snapshot
	promised uint64                       // the highest index of which the files have a trace
}

// changes are the effects of Raft entries on a stream.
type changes struct {
	removed       sequences
	stores        uint64 // messages, including those that the stream refuses
	subjectPurges uint64
}

// raftLogs returns the Raft log of each stream that has one, by the stream's name.
func raftLogs(stores []store) (map[string]store, error) {
	logs := map[string]store{}
	for _, s := range stores {
		if !s.raft {
			continue
		}
		settings, err := s.readSettings(settingsFile)
		if err != nil {
			return nil, err
		}
		if settings != nil && settings.Metadata["type"] == "stream" {
			logs[settings.Metadata["stream"]] = s
		}
	}
	return logs, nil
}

// readRaftLog returns nil if a snapshot is damaged, or a file has an unknown format.
func (s store) readRaftLog() (*raftLog, error) {
	// The entries come first, because a running server removes them only after it has written a snapshot.
	entries, err := s.readEntries()
	if entries == nil {
		return nil, err
	}
	log, err := s.readSnapshot()
	if log == nil {
		return nil, err
	}
	for entry := entries[log.last+1]; entry != nil; entry = entries[log.last+1] {
		log.last++
		log.removed = append(log.removed, entry.removed...)
		log.stores += entry.stores
		log.subjectPurges += entry.subjectPurges
	}
	log.promised, err = s.readCommit()
	for index := range entries {
		log.promised = max(log.promised, index)
	}
	return log, err
}

// readEntries returns the intact entries by their index, or nil for an unknown format.
func (s store) readEntries() (map[uint64]*changes, error) {
	blocks, err := s.blocks()
	if err != nil || s.encrypted() {
		return nil, err
	}
	entries := map[uint64]*changes{}
	for _, number := range blocks {
		parser, err := s.readBlock(number)
		if unlessMissing(err) != nil || compressed(parser.content) {
			return nil, err
		}
		parser.visit = func(index uint64, body []byte) { entries[index] = parseEntry(body) }
		parser.parse()
	}
	return entries, nil
}

// An entry is: its leader, terms and indexes (40 bytes), the number of parts (2), and for each part its length (4), its
// type (1) and its data. In a normal part, the data starts with the operation.
func parseEntry(entry []byte) *changes {
	const prefix = 42
	parsed := &changes{}
	if len(entry) < prefix {
		return parsed
	}
	in := bytes.NewBuffer(entry[prefix:])
	for left := littleEndian.Uint16(entry[prefix-2:]); left > 0 && in.Len() > 4; left-- {
		length := littleEndian.Uint32(in.Next(4))
		part := in.Next(int(min(length, uint32(in.Len()))))
		if len(part) >= 2 && server.EntryType(part[0]) == server.EntryNormal {
			parsed.apply(part[1], part[2:])
		}
	}
	return parsed
}

func (c *changes) apply(operation byte, data []byte) {
	if operation != purgeOperation && operation != deleteOperation {
		c.stores++
		return
	}
	var removal struct {
		Sequence uint64                         `json:"seq"`
		Last     uint64                         `json:"last_seq"`
		Purge    server.JSApiStreamPurgeRequest `json:"request"`
	}
	err := json.Unmarshal(data, &removal)
	switch {
	case err != nil: // it could remove any message
		c.removed = append(c.removed, run{1, maxSequence})
	case operation == deleteOperation:
		c.removed.add(removal.Sequence)
	case removal.Purge.Subject != "":
		c.subjectPurges++
	default:
		kept := cmp.Or(removal.Purge.Sequence, removal.Last+1)
		c.removed = append(c.removed, run{0, kept - 1})
	}
}

// readSnapshot returns the log up to its newest snapshot, or nil if a snapshot is damaged or has an unknown format.
// A snapshot is: term (8 bytes), index (8), length of the peers (4), the peers, the state, and a checksum.
func (s store) readSnapshot() (*raftLog, error) {
	const prefix = 20
	paths, err := s.snapshots()
	if err != nil {
		return nil, err
	}
	log := &raftLog{}
	var state []byte
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if err != nil || len(content) < prefix+checksumSize || !endsWithChecksum(content, s.name()) {
			return nil, unlessMissing(err)
		}
		if index := littleEndian.Uint64(content[8:]); index > log.last {
			log.last = index
			body := content[prefix : len(content)-checksumSize]
			state = body[min(littleEndian.Uint32(content[16:]), uint32(len(body))):]
		}
	}
	if log.last == 0 || s.name() == clusterLog {
		return log, nil
	}
	stream, err := server.DecodeStreamState(state)
	if err != nil {
		return nil, nil
	}
	log.stream = *stream
	return log, nil
}

// readCommit returns 0 if the file is missing or damaged.
func (s store) readCommit() (uint64, error) {
	content, err := os.ReadFile(filepath.Join(s.dir, commitFile))
	if err != nil || len(content) != 8+checksumSize || !endsWithChecksum(content, s.name()) {
		return 0, unlessMissing(err)
	}
	return littleEndian.Uint64(content), nil
}

// deleted returns the gaps that the stream had at the snapshot.
func (l *raftLog) deleted() (all sequences) {
	for _, block := range l.stream.Deleted {
		if whole, ok := block.(*server.DeleteRange); ok {
			all = append(all, run{whole.First, whole.First + whole.Num - 1})
			continue
		}
		block.Range(func(sequence uint64) bool {
			all.add(sequence)
			return true
		})
	}
	return all
}
