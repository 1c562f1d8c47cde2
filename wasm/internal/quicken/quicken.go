// Package quicken rewrites the code of a linked Go module so that WebAssembly engines run it faster. The results stay
// the same. Code applies two steps to each function: it removes needless checks after calls that never return
// (panics.go), and turns forward jumps into branches (jumps.go).
package quicken

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/hyroute/hyroute/wasm/internal/format"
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
	for i, s := range sections {
		if s.ID != format.CodeSection {
			continue
		}
		body, err := code(s.Body)
		if err != nil {
			return nil, err
		}
		sections[i].Body = body
	}
	return format.Join(sections), nil
}

func code(section []byte) ([]byte, error) {
	r := format.Reader{Rest: section}
	count := r.Number()
	if r.Failed {
		return nil, errModule
	}
	out := binary.AppendUvarint(make([]byte, 0, len(section)), count)
	for i := range count {
		body := r.Take(r.Number())
		if r.Failed {
			return nil, errModule
		}
		f, err := readFunction(body)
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
	return f.straighten()
}
