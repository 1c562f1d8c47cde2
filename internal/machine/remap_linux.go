package machine

import "golang.org/x/sys/unix"

// remap enlarges a mapping. Linux moves its pages without copying them.
func remap(mapping []byte, size int) ([]byte, error) {
	return unix.Mremap(mapping, size, unix.MREMAP_MAYMOVE)
}
