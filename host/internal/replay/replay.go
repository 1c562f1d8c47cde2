package replay

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/hyroute/hyroute/internal/machine"
	"github.com/hyroute/hyroute/runtime/wire"
)

// ErrOtherVersion means that no core in this build reproduces the journal.
var ErrOtherVersion = errors.New("written by a version of hyroute that this one cannot read")

// Journal is a snapshot of the core and the steps taken after it.
type Journal struct {
	Snapshot []byte
	Steps    []Step
	// Unchecked marks store format 1, which has no checksums. Only release 0.1.0 wrote it. stored(0.1.0)
	Unchecked bool
}

// Step is one call of the core.
type Step struct {
	Frame    []byte // the input, in the text form of wasm/ABI.md
	Checksum uint32 // of the effects
}

// Result is a replayed journal.
type Result struct {
	Core     machine.Machine // the current core, in the state after the last step; the caller closes it
	Effects  [][]byte        // the effects of each step that Checksum covers, as text
	Migrated bool            // another version wrote the journal, so the current core must not append to it
}

// Run replays a journal. restore creates the current core from a snapshot.
func Run(j Journal, restore func(snapshot []byte) (machine.Machine, error)) (Result, error) {
	core, err := restore(j.Snapshot)
	if err != nil {
		return Result{}, fmt.Errorf("restore the snapshot: %w", err)
	}
	if len(j.Steps) == 0 {
		return Result{Core: core, Migrated: j.Unchecked}, nil
	}
	if j.Unchecked {
		core.Close()
		return j.migrate(firstRelease, restore)
	}
	effects, mismatch := j.play(textSteps(core))
	if mismatch == nil {
		return Result{Core: core, Effects: effects}, nil
	}
	core.Close()
	for _, release := range likelyWriters(j.Snapshot) {
		if result, err := j.migrate(release, restore); err == nil {
			return result, nil
		}
	}
	return Result{}, fmt.Errorf("%w (%v)", ErrOtherVersion, mismatch)
}

// migrate replays the journal on an archived core and restores the current core from the resulting snapshot.
func (j Journal) migrate(release string, restore func([]byte) (machine.Machine, error)) (_ Result, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("migrate from hyroute %s: %w", release, err)
		}
	}()
	old, err := startArchived(release)
	if err != nil {
		return Result{}, err
	}
	defer old.close()
	if _, err := old.call("restore", j.Snapshot); err != nil {
		return Result{}, err
	}
	effects, err := j.play(func(frame []byte) ([]byte, error) { return old.call("step", frame) })
	if err != nil {
		return Result{}, err
	}
	snapshot, err := old.call("snapshot", nil)
	if err != nil {
		return Result{}, err
	}
	core, err := restore(bytes.Clone(snapshot))
	return Result{Core: core, Effects: effects, Migrated: true}, err
}

// stepFunc runs one step of a core, text in and text out. The output is valid until the next call.
type stepFunc func(frame []byte) (effects []byte, err error)

func textSteps(core machine.Machine) stepFunc {
	var decoder wire.Decoder
	var text []byte
	return func(frame []byte) ([]byte, error) {
		now, events, err := decoder.Frame(frame)
		if err != nil {
			return nil, err
		}
		effects, err := core.Step(now, events...)
		text = wire.AppendEffects(text[:0], effects)
		return text, err
	}
}

func (j Journal) play(step stepFunc) ([][]byte, error) {
	effects := make([][]byte, len(j.Steps))
	for i, s := range j.Steps {
		text, err := step(s.Frame)
		if err != nil {
			return nil, fmt.Errorf("journal step %d: %w", i+1, err)
		}
		if !j.Unchecked && Checksum(text) != s.Checksum {
			return nil, fmt.Errorf("journal step %d replays with different effects", i+1)
		}
		for line := range bytes.Lines(text) {
			if binding(line) {
				effects[i] = append(effects[i], line...)
			}
		}
	}
	return effects, nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Checksum returns the CRC-32C of those effects of a step that peers or the application rely on after a restart (see
// binding). It is part of the store format.
func Checksum(effects []byte) (sum uint32) {
	for line := range bytes.Lines(effects) {
		if binding(line) {
			sum = crc32.Update(sum, castagnoli, line)
		}
	}
	return sum
}

// binding reports whether a peer or the application relies on this effect after a restart. Timers, connections and
// diagnostics start afresh in every run.
func binding(line []byte) bool {
	verb, _, _ := bytes.Cut(line, []byte(" "))
	switch string(verb) {
	case "transmit", "forward", "deliver", "settle", "release", "give-up-answer", "session-reset", "gap":
		return true
	}
	return false
}
