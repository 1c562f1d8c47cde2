package natsfiles

import (
	"fmt"
	"path/filepath"
	"slices"
)

// An inventory says which messages the block files of a stream hold. It includes deleted ones whose bytes remain.
type inventory struct {
	messages sequences
	skipped  sequences // the leader said during a copy that they are deleted
	highest  uint64    // where NATS takes the stream to end
	unknown  bool      // a file could not be judged
}

// add takes the files in their order.
func (v *inventory) add(file checkedFile) {
	v.unknown = v.unknown || file.unknown
	v.messages = append(v.messages, file.messages...)
	for _, r := range file.skipped {
		v.skipped = append(v.skipped, run{max(r.first, v.highest+1), r.last})
	}
	v.highest = max(v.highest, file.highest)
}

// A replica is a member's stream with its Raft log. A missing or shortened file has no bad record, but each of the two
// shows what the other must hold.
type replica struct{ stream, log store }

// checkStopped judges the damage in the stream's files, and returns what the stream or its log has lost besides. If
// partial is true, the files are only the newest.
func (r replica) checkStopped(files []checkedFile, partial bool) (*Damage, error) {
	log, err := r.log.readRaftLog()
	if log == nil || err != nil {
		return nil, err
	}
	judgeReplica(files, log.stream.LastSeq)
	var held inventory
	for _, file := range files {
		held.add(file)
	}
	if d := r.log.lostEntries(log, held.messages.highest()); d != nil {
		return d, nil
	}
	if partial {
		held.messages = append(held.messages, run{0, firstOf(0, files)})
	}
	stored, err := r.stream.readIndex()
	if err != nil {
		return nil, err
	}
	if stored != nil {
		held.highest = max(held.highest, stored.last)
	}
	// A member that stopped during a copy may lack the Raft entries that explain the leader's deletions. The check of
	// the running server judges those.
	if !r.stream.isJournal() || len(log.stream.Deleted) == 0 {
		held.messages = append(held.messages, held.skipped...)
	}
	return r.lostMessages(log, held)
}

// checkRunning returns what the stream has lost. Its inventory must be taken first, so that the Raft log explains
// every deletion in it.
func (r replica) checkRunning(held inventory) (*Damage, error) {
	log, err := r.log.readRaftLog()
	if log == nil || err != nil {
		return nil, err
	}
	return r.lostMessages(log, held)
}

// stillLacksMessages reads all files again, and reports whether they can be read and lack messages.
func (r replica) stillLacksMessages() bool {
	blocks, err := r.stream.blocks()
	if err != nil {
		return false
	}
	files, err := r.stream.checkBlocks(blocks)
	if err != nil {
		return false
	}
	var held inventory
	for _, file := range files {
		held.add(file)
	}
	d, _ := r.checkRunning(held) // finds nothing after an error
	return d != nil
}

// lostMessages finds messages that the snapshot has, that no later entry removes, and that are in no file. It leaves
// out those beyond the stream's end, which NATS copies before the member can lead.
func (r replica) lostMessages(log *raftLog, held inventory) (*Damage, error) {
	settings, err := r.stream.readSettings(settingsFile)
	if settings == nil || settings.MaxAge > 0 || settings.AllowMsgTTL || held.unknown {
		return nil, err
	}
	explained := slices.Concat(held.messages, log.removed)
	if !r.stream.isJournal() {
		explained = append(explained, log.deleted()...)
	}
	missing, count := explained.gaps(run{max(log.stream.FirstSeq, 1), min(log.stream.LastSeq, held.highest)})
	replaced := uint64(0)
	if settings.MaxMsgsPer == 1 { // a bucket, in which each change can remove one earlier value
		replaced = log.stores + log.subjectPurges
	}
	if count <= replaced {
		return nil, nil
	}
	cause := fmt.Sprintf("a file is missing or too short; %d messages are lost, from number %d", count, missing[0].first)
	dir := filepath.Join(r.stream.dir, blocksDir)
	return &Damage{File: dir, Cause: cause, Gap: true, store: r.stream, log: r.log}, nil
}

// lostEntries finds out whether a Raft log ends before an entry that it once had. lastMessage is the newest in its
// stream's files. An empty log does no harm, because its vote does not count.
func (s store) lostEntries(log *raftLog, lastMessage uint64) *Damage {
	if log.last == 0 || log.promised <= log.last && lastMessage <= log.stream.LastSeq+log.stores {
		return nil
	}
	cause := fmt.Sprintf("a file is missing or too short; the Raft entries after number %d are lost", log.last)
	return &Damage{File: filepath.Join(s.dir, blocksDir), Cause: cause, Gap: true, store: s}
}

func (s store) checkClusterLog() (*Damage, error) {
	log, err := s.readRaftLog()
	if log == nil || err != nil {
		return nil, err
	}
	return s.lostEntries(log, 0), nil
}

func (s store) isJournal() bool {
	settings, _ := s.readSettings(settingsFile) // other streams are judged more leniently
	return settings != nil && IsJournal(settings)
}
