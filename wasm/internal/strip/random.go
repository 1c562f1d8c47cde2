package strip

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"

	"github.com/hyroute/hyroute/wasm/internal/format"
)

// The memory layout of a random generator (type State in package internal/chacha8rand): its buffered output, and then
// its seed.
const (
	seedAt        = 32 * 8
	generatorSize = seedAt + 32
)

// generators is the number of random generators in Go's runtime: the global one, and that of the only thread.
const generators = 2

// reseedCode clears the runtime's random generators in image, and returns code that fills them from the imported
// function with index random. Each map takes its hash seed from these generators, so without fresh values an outsider
// could predict which keys collide. A generator is recognized by a seed that produces the output before it.
func reseedCode(image []byte, random uint64) ([]byte, error) {
	var code []byte
	found := 0
	for at := 0; at+generatorSize <= len(image); at += 8 {
		seed := [32]byte(image[at+seedAt : at+generatorSize])
		if seed == [32]byte{} || rand.NewChaCha8(seed).Uint64() != binary.LittleEndian.Uint64(image[at:]) {
			continue
		}
		found++
		clear(image[at : at+generatorSize])
		code = format.AppendSigned(append(code, format.OpI32Const), int64(at))
		code = format.AppendSigned(append(code, format.OpI32Const), generatorSize)
		code = binary.AppendUvarint(append(code, format.OpCall), random)
		code = append(code, format.OpIf, format.NoValue, format.OpUnreachable, format.OpEnd) // trap on an error
	}
	if found != generators {
		return nil, fmt.Errorf("the runtime has %d generators of chance, and not %d", found, generators)
	}
	return code, nil
}
