package strip

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"

	"github.com/hyroute/hyroute/wasm/format"
)

// A generator as it lies in memory (type State in package internal/chacha8rand): what it gives next, and its seed.
const (
	seedAt        = 32 * 8
	generatorSize = seedAt + 32
)

// generators is how many the runtime has: its own, and that of its one thread.
const generators = 2

// reseedCode is code that fills all generators of the runtime by the import random. Each map takes a seed from them when it is made, so nobody
// outside can know which keys collide in it. A generator is found by what it does.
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
		code = append(code, format.OpIf, format.NoValue, format.OpUnreachable, format.OpEnd) // it gave an error
	}
	if found != generators {
		return nil, fmt.Errorf("the runtime has %d generators of chance, and not %d", found, generators)
	}
	return code, nil
}
