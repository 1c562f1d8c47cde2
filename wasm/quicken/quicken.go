// Package quicken rewrites the code of a linked Go module so that WebAssembly engines run it faster. The results stay
// the same. Code applies four steps to each function: it removes needless checks after calls that never return
// (panics.go), turns forward jumps into branches (jumps.go), inlines small copies (pieces.go), and shortens returns
// (returns.go).
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package quicken

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/hyroute/hyroute/wasm/format"
	"github.com/hyroute/hyroute/wasm/internal/gorelease"
)

var errModule = errors.New("not a module")

// Code returns module with faster code. A module does not record where a goroutine may resume, so Code infers that from
// the compiler's instruction patterns. It fails if anything differs from what Go 1.26 and 1.27 emit.
func Code(module []byte) ([]byte, error) {
	out, err := rewrite(module)
	if err != nil {
		return nil, fmt.Errorf("quicken: %w", err)
	}
	return out, nil
}

func rewrite(module []byte) ([]byte, error) {
	sections, ok := format.Split(module)
	if !ok {
		return nil, errModule
	}
	if err := gorelease.Check(sections); err != nil {
		return nil, err
	}
	var types, functions []byte
	for i, s := range sections {
		switch s.ID {
		case format.TypeSection:
			types = s.Body
		case format.FunctionSection:
			functions = s.Body
		case format.CodeSection:
			parameters, err := parameters(types, functions)
			if err != nil {
				return nil, err
			}
			if sections[i].Body, err = code(s.Body, parameters); err != nil {
				return nil, err
			}
		}
	}
	return format.Join(sections), nil
}

// parameters returns the number of parameters of each function.
func parameters(types, functions []byte) ([]uint64, error) {
	r := format.Reader{Rest: types}
	var ofType []uint64
	for n := r.Number(); n > 0 && !r.Failed; n-- {
		r.Byte()
		ofType = append(ofType, uint64(len(r.Take(r.Number()))))
		r.Take(r.Number()) // results
	}
	if r.Failed {
		return nil, errModule
	}
	r = format.Reader{Rest: functions}
	var all []uint64
	for n := r.Number(); n > 0 && !r.Failed; n-- {
		t := r.Number()
		if t >= uint64(len(ofType)) {
			return nil, errModule
		}
		all = append(all, ofType[t])
	}
	if r.Failed {
		return nil, errModule
	}
	return all, nil
}

func code(section []byte, parameters []uint64) ([]byte, error) {
	r := format.Reader{Rest: section}
	if r.Number() != uint64(len(parameters)) {
		return nil, errModule
	}
	out := binary.AppendUvarint(make([]byte, 0, len(section)), uint64(len(parameters)))
	for i, parameters := range parameters {
		body := r.Take(r.Number())
		if r.Failed {
			return nil, errModule
		}
		f, err := readFunction(body, parameters)
		if err == nil {
			err = f.quicken()
		}
		if err != nil {
			return nil, fmt.Errorf("function %d: %w", i, err)
		}
		out = f.append(out)
	}
	return out, nil
}

func (f *function) quicken() error {
	f.skipResumeChecks()
	if err := f.straighten(); err != nil {
		return err
	}
	f.inlineSmallCopies()
	f.shortenReturns()
	return nil
}
