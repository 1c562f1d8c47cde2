package door

import (
	"errors"

	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/wire"
)

// Version is the ABI version, which the export abi_version returns.
const Version = 10

var errClosed = errors.New("door: there is no machine yet: open or restore first")

// Door holds one core. The zero value has none until Open or Restore succeeds. The bytes that a method returns are
// valid until the next method call. A call that returns an error has changed nothing.
type Door struct {
	core     *engine.Engine
	decoder  wire.Decoder
	packer   wire.Packer
	unpacker wire.Unpacker
	out      []byte
}

// Open creates a core from an "open" line, replacing any previous core, and returns its initial effects as text.
func (d *Door) Open(line []byte) ([]byte, error) {
	config, err := d.decoder.Open(line)
	if err != nil {
		return nil, err
	}
	machine, effects, err := engine.New(config)
	if err != nil {
		return nil, err
	}
	d.use(machine)
	return d.answer(effects), nil
}

// use replaces the core, and discards the address handles of the previous one.
func (d *Door) use(machine *engine.Engine) {
	d.core = machine
	d.packer.Forget()
	d.unpacker.Forget()
}

// Step passes one text frame to the core and returns the effects as text.
func (d *Door) Step(frame []byte) ([]byte, error) {
	if d.core == nil {
		return nil, errClosed
	}
	now, events, err := d.decoder.Frame(frame)
	if err != nil {
		return nil, err
	}
	effects := d.core.Step(now, events...)
	trap(events)
	return d.answer(effects), nil
}

// StepPacked is like Step, but the frame and the effects are in the packed form.
func (d *Door) StepPacked(frame []byte) ([]byte, error) {
	if d.core == nil {
		return nil, errClosed
	}
	now, events, err := d.unpacker.Frame(frame)
	if err != nil {
		return nil, err
	}
	if d.unpacker.Anew() {
		d.packer.Forget()
	}
	effects := d.core.Step(now, events...)
	trap(events)
	d.out = d.packer.AppendEffects(d.out[:0], effects)
	return d.out, nil
}

// Snapshot returns the core's whole state.
func (d *Door) Snapshot() ([]byte, error) {
	if d.core == nil {
		return nil, errClosed
	}
	if !d.compact() {
		return d.core.Snapshot(), nil
	}
	d.out = d.core.SnapshotInto(d.out)
	return d.out, nil
}

// Changes returns the core's next record; see engine.Engine.Changes.
func (d *Door) Changes(all bool) ([]byte, error) {
	if d.core == nil {
		return nil, errClosed
	}
	d.out = d.core.Changes(d.out, all)
	return d.out, nil
}

func (d *Door) compact() bool { return d.core != nil && d.core.Compact() }

// Restore creates a core from a snapshot or a series of records, replacing any previous core.
func (d *Door) Restore(snapshot []byte) error {
	machine, err := engine.Restore(snapshot)
	if err != nil {
		return err
	}
	d.use(machine)
	return nil
}

func (d *Door) answer(effects []engine.Effect) []byte {
	d.out = wire.AppendEffects(d.out[:0], effects)
	return d.out
}
