package machine

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/wire"
)

// Options configure a Machine that runs the WebAssembly module. The zero value is valid.
type Options struct {
	// CacheDir is a directory that keeps compiled code for the next process, which cuts its start-up from about 600 ms
	// to 20 ms. Empty means no cache on disk.
	CacheDir string

	// JournalFrames and JournalBytes limit the journal's size before a snapshot replaces it. Lower limits mean more
	// frequent snapshots, and higher limits mean a longer replay after a trap. 0 means 8192 frames and 1 MiB.
	JournalFrames, JournalBytes int
}

// TrapError reports that the module trapped, which is a bug in the core. The events of that step are discarded, and the
// core continues from its state before them.
type TrapError struct {
	Frame  []byte // the step's input as text (wasm/ABI.md); it reproduces the trap on a core in the same state
	Reason string // the module's stderr output before the trap
	Err    error  // the trap
}

func (e *TrapError) Error() string {
	return fmt.Sprintf("machine: the module trapped and was restarted without these events: %v\n%s%s", e.Err, e.Frame,
		e.Reason)
}

// Unwrap returns the trap.
func (e *TrapError) Unwrap() error { return e.Err }

// module is a Machine that runs hyroute.wasm under wazero, in an instance of its own.
type module struct {
	ctx     context.Context
	code    *code
	running *instance
	journal journal
	decoder wire.Decoder

	// These fields are the state of the binary ABI. The tables of packer and unpacker are reset whenever the journal
	// restarts, so that replaying the journal is enough to rebuild the module's copies. resetTables makes the next
	// frame reset them.
	packer      wire.Packer
	unpacker    wire.Unpacker
	resetTables bool
	frame       []byte
	fatal       error // the fatal error that all later calls return
}

// Module creates a Machine that runs wasm, the content of hyroute.wasm, and returns the core's initial effects.
func Module(wasm []byte, c engine.Config, o Options) (Machine, []engine.Effect, error) {
	m, err := load(wasm, o)
	if err != nil {
		return nil, nil, err
	}
	m.journal.begin(true, wire.AppendOpen(nil, c))
	output, err := m.running.call("open", m.running.open, m.journal.base)
	if err != nil {
		m.Close()
		return nil, nil, err
	}
	effects, err := m.decoder.Effects(output)
	if err != nil {
		m.Close()
		return nil, nil, err
	}
	return m, effects, nil
}

// RestoreModule creates a Machine that runs wasm, the content of hyroute.wasm, from a snapshot of either kind of
// Machine.
func RestoreModule(wasm, snapshot []byte, o Options) (Machine, error) {
	m, err := load(wasm, o)
	if err != nil {
		return nil, err
	}
	m.journal.begin(false, bytes.Clone(snapshot))
	if _, err := m.running.call("restore", m.running.restore, m.journal.base); err != nil {
		m.Close()
		return nil, err
	}
	return m, nil
}

func load(wasm []byte, o Options) (*module, error) {
	ctx := context.Background()
	code, err := compile(ctx, wasm, o.CacheDir)
	if err != nil {
		return nil, err
	}
	running, err := start(ctx, code)
	if err != nil {
		return nil, err
	}
	return &module{ctx: ctx, code: code, running: running, journal: newJournal(o.JournalFrames, o.JournalBytes)}, nil
}

func (m *module) Step(now engine.Instant, events ...engine.Event) ([]engine.Effect, error) {
	if m.fatal != nil {
		return nil, m.fatal
	}
	if m.resetTables {
		m.unpacker.Forget()
	}
	m.frame = m.packer.AppendFrame(m.frame[:0], m.resetTables, now, events...)
	output, err := m.running.call("step_packed", m.running.step, m.frame)
	m.resetTables = err != nil // after a failure, the module lacks the table entries that this frame defined
	if err != nil {
		return nil, m.failed(err, now, events)
	}
	effects, err := m.unpacker.Effects(output)
	if err != nil {
		return nil, m.fail(fmt.Errorf("machine: decode the module's output: %w", err))
	}
	m.journal.add(m.frame)
	if m.journal.full() {
		m.compact()
	}
	return effects, m.fatal
}

// failed returns the error for a Step whose call into the module failed. After a trap, it first rebuilds the instance.
func (m *module) failed(err error, now engine.Instant, events []engine.Event) error {
	var trap *trapError
	if !errors.As(err, &trap) {
		return err
	}
	if err := m.rebuild(); err != nil {
		return err
	}
	return &TrapError{Frame: wire.AppendFrame(nil, now, events...), Reason: trap.text, Err: trap}
}

func (m *module) Snapshot() ([]byte, error) {
	if m.fatal != nil {
		return nil, m.fatal
	}
	output, err := m.running.call("snapshot", m.running.snapshot, nil)
	if trap := (*trapError)(nil); errors.As(err, &trap) {
		if err := m.rebuild(); err != nil {
			return nil, err
		}
	}
	if err != nil {
		return nil, err
	}
	return bytes.Clone(output), nil
}

func (m *module) Close() error {
	if m.running != nil {
		m.running.close()
		m.running = nil
	}
	if m.fatal == nil {
		m.fatal = errClosed
	}
	m.journal = journal{}
	return nil
}

// compact replaces the journal with a snapshot. If the snapshot fails, the journal keeps growing up to
// maxJournalBytes, so that the effects of the current step still reach the host. Beyond that limit, the failure is
// fatal.
func (m *module) compact() {
	snapshot, err := m.Snapshot()
	if err == nil {
		m.journal.begin(false, snapshot)
		m.resetTables = true
		return
	}
	if m.fatal != nil {
		return
	}
	extended := m.journal.extend()
	if !extended {
		m.fail(fmt.Errorf("machine: the journal is full and there is no snapshot: %w", err))
	}
}

// rebuild replaces a trapped instance with a new one, and replays the journal to reach the state after the last
// successful step. The replayed effects are discarded, because the host has already carried them out.
func (m *module) rebuild() error {
	m.running.close()
	m.running = nil
	running, err := start(m.ctx, m.code)
	if err != nil {
		return m.fail(err)
	}
	m.running = running
	if m.journal.opened {
		_, err = running.call("open", running.open, m.journal.base)
	} else {
		_, err = running.call("restore", running.restore, m.journal.base)
	}
	for frame := range m.journal.frames() {
		if err != nil {
			break
		}
		_, err = running.call("step_packed", running.step, frame)
	}
	if err != nil {
		return m.fail(fmt.Errorf("machine: restart after a trap: %w", err))
	}
	return nil
}

// fail closes the Machine, and makes all later calls of Step and Snapshot return err.
func (m *module) fail(err error) error {
	m.fatal = err
	m.Close()
	return err
}
