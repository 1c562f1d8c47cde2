package strip

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/hyroute/hyroute/wasm/internal/format"
)

// Go's runtime maps a program counter to its function's number with a table of buckets (type findfuncbucket in package
// runtime). A bucket holds that number, and 16 bytes that are zero here. In WebAssembly a program counter is a
// function's number, followed by 16 bits for the position within the function, so each function has buckets of its own.
const (
	bucketSize  = 20
	bucketBits  = 12 // program counters that differ only in this many low bits share a bucket
	placeBits   = 16
	bucketsEach = 1 << (placeBits - bucketBits)
)

// lookupTableCode clears the bucket table, which is a quarter of the image, and returns code that rebuilds the table.
// The code uses two locals.
func lookupTableCode(image []byte, functions int) ([]byte, error) {
	count := bucketsEach*(functions-1) + 1
	buckets := make([]byte, (count-1)*bucketSize+4) // the last bucket may be truncated
	for i := range count {
		binary.LittleEndian.PutUint32(buckets[i*bucketSize:], uint32(i/bucketsEach))
	}
	at := bytes.Index(image, buckets)
	if at < 0 {
		return nil, errors.New("no table of buckets")
	}
	clear(image[at : at+len(buckets)])
	const address, bucket = 0, 1 // locals
	code := []byte{format.OpLoop, format.NoValue, format.OpLocalGet, address, format.OpLocalGet, bucket, format.OpI32Const, placeBits - bucketBits, format.OpI32ShrU, format.OpI32Store, 2}
	code = binary.AppendUvarint(code, uint64(at))
	code = append(code, format.OpLocalGet, address, format.OpI32Const, bucketSize, format.OpI32Add, format.OpLocalSet, address)
	code = append(code, format.OpLocalGet, bucket, format.OpI32Const, 1, format.OpI32Add, format.OpLocalTee, bucket)
	code = format.AppendSigned(append(code, format.OpI32Const), int64(count))
	return append(code, format.OpI32Ne, format.OpBrIf, 0, format.OpEnd), nil
}
