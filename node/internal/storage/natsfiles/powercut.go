package natsfiles

import (
	"path/filepath"
	"slices"
)

// sectorSize is the smallest unit that a disk writes. A sector that a power cut left unwritten reads as zeros.
const sectorSize = 512

// torn reports whether a power cut can have left a bad span: it shortens files and leaves zeros, but changes no bits.
func (p blockParser) torn(bad span) bool {
	if bad.end == len(p.content) && p.unfinished(bad.start) {
		return true
	}
	for sector := bad.start / sectorSize * sectorSize; sector < bad.end; sector += sectorSize {
		part := p.content[max(sector, bad.start):min(sector+sectorSize, bad.end)]
		if len(part) >= checksumSize && !slices.ContainsFunc(part, func(b byte) bool { return b != 0 }) {
			return true
		}
	}
	return false
}

// lastWriteTorn reports whether a bad span is torn, and has only the file's last record.
func (p blockParser) lastWriteTorn(bad span) bool {
	if bad.end < len(p.content) || !p.torn(bad) {
		return false
	}
	return p.unfinished(bad.start) || p.length(bad.start) == 0 || p.length(bad.start) == bad.end-bad.start
}

// judgeReplica sets Unfinished and Recoverable for the damage of a member's stream. NATS syncs such a stream only
// before a Raft snapshot, so a power cut can tear any number of its files. At the next start, NATS drops the messages
// after the snapshot's sequence, and takes them from the Raft log again.
func judgeReplica(blocks []checkedFile, snapshot uint64) {
	highest := uint64(0)
	for i, block := range blocks {
		if d := block.damage; d != nil {
			next := firstOf(block.afterBad, blocks[i+1:])
			synced := next > 0 && next <= snapshot
			d.Unfinished = block.torn && !synced
			d.Recoverable = d.Unfinished || max(highest, block.beforeBad) >= snapshot
		}
		highest = max(highest, block.highest)
	}
}

// firstOf returns the sequence if it is not 0, or else that of the first message in the blocks.
func firstOf(sequence uint64, blocks []checkedFile) uint64 {
	for i := 0; sequence == 0 && i < len(blocks); i++ {
		sequence = blocks[i].first
	}
	return sequence
}

// settingsInterrupted reports whether NATS has not finished writing a stream's settings, which takes several files. It
// writes none of them if one call of stat fails.
func (s store) settingsInterrupted() (bool, error) {
	writing, err := s.hasAny(settingsSumFile+temporarySuffix, settingsFile+temporarySuffix, stagedSettingsFile)
	if writing || err != nil {
		return writing, err
	}
	begun, err := s.hasAny(settingsFile, settingsSumFile)
	if err != nil {
		return false, err
	}
	if !begun {
		return true, nil
	}
	blocks, err := s.blocks()
	return !slices.ContainsFunc(blocks, func(number int) bool { return sizeOf(s.blockPath(number)) > 0 }), err
}

// hasAny reports whether one of the files exists.
func (s store) hasAny(names ...string) (bool, error) {
	for _, name := range names {
		found, err := exists(filepath.Join(s.dir, name))
		if found || err != nil {
			return found, err
		}
	}
	return false, nil
}
