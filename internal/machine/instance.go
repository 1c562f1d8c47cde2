package machine

import (
	"context"
	"errors"
	"fmt"

	"github.com/tetratelabs/wazero/api"
)

// instance is a running module, with the functions that wasm/ABI.md exports. After a trap, calls still return but their
// results are invalid, so a caller that gets a *trapError must discard the instance.
type instance struct {
	ctx    context.Context
	module api.Module
	memory api.Memory
	stderr *tail
	stack  []uint64 // parameter and result of the calls

	input, output, open, step, snapshot, restore api.Function
}

// trapError is the error of a call that ended in a WebAssembly trap. text is the module's stderr output before the
// trap.
type trapError struct {
	call string
	text string
	err  error
}

func (t *trapError) Error() string { return "machine: " + t.call + " trapped: " + t.err.Error() }

func (t *trapError) Unwrap() error { return t.err }

// refusedError is the error of a call that the module rejected. The core's state is unchanged.
type refusedError struct{ why string }

func (r *refusedError) Error() string { return "machine: the module refused: " + r.why }

// start instantiates the module, and checks its exports and its ABI version.
func start(ctx context.Context, c *code) (*instance, error) {
	ctx, free, err := withMemory(ctx, c.initialMemory())
	if err != nil {
		return nil, err
	}
	stderr := &tail{}
	module, err := c.runtime.InstantiateModule(ctx, c.compiled, instanceConfig(stderr))
	if err != nil {
		free()
		return nil, fmt.Errorf("machine: start the module: %w %s", err, stderr.text)
	}
	in := &instance{ctx: ctx, module: module, memory: module.Memory(), stderr: stderr, stack: make([]uint64, 1)}
	var version api.Function
	for _, export := range []struct {
		name     string
		function *api.Function
	}{
		{"abi_version", &version}, {"input", &in.input}, {"output", &in.output}, {"open", &in.open},
		{"step_packed", &in.step},
		{"snapshot", &in.snapshot}, {"restore", &in.restore},
	} {
		*export.function = module.ExportedFunction(export.name)
		if *export.function == nil {
			in.close()
			return nil, fmt.Errorf("machine: the module does not export %s", export.name)
		}
	}
	if in.memory == nil {
		in.close()
		return nil, errors.New("machine: the module does not export its memory")
	}
	v, err := in.callInt("abi_version", version, 0)
	if err != nil {
		in.close()
		return nil, err
	}
	if v != abiVersion {
		in.close()
		return nil, fmt.Errorf("machine: the module has ABI version %d, expected %d", v, abiVersion)
	}
	return in, nil
}

func (in *instance) close() { in.module.Close(in.ctx) }

// callInt calls a function of at most one parameter and one result.
func (in *instance) callInt(name string, f api.Function, argument int) (int32, error) {
	in.stack[0] = api.EncodeI32(int32(argument))
	if err := f.CallWithStack(in.ctx, in.stack); err != nil {
		return 0, &trapError{call: name, text: string(in.stderr.text), err: err}
	}
	return api.DecodeI32(in.stack[0]), nil
}

// call copies b to the module's input buffer, calls f, and returns the output. The output points into the module's
// memory, and is valid only until the next call.
func (in *instance) call(name string, f api.Function, b []byte) ([]byte, error) {
	at, err := in.callInt("input", in.input, len(b))
	if err != nil {
		return nil, err
	}
	written := false
	if at != 0 {
		written = in.memory.Write(uint32(at), b)
	}
	if !written {
		return nil, &refusedError{fmt.Sprintf("input of %d bytes is too large", len(b))}
	}
	n, err := in.callInt(name, f, len(b))
	if err != nil {
		return nil, err
	}
	at, err = in.callInt("output", in.output, 0)
	if err != nil {
		return nil, err
	}
	size := n
	if n < 0 {
		size = -n
	}
	output, ok := in.memory.Read(uint32(at), uint32(size))
	if !ok {
		return nil, &trapError{
			call: name, err: fmt.Errorf("an output of %d bytes at %d is outside of the memory", size, at),
		}
	}
	if n < 0 {
		return nil, &refusedError{string(output)}
	}
	return output, nil
}
