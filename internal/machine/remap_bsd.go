//go:build darwin || freebsd || netbsd || openbsd || dragonfly

package machine

// remap replaces a mapping with a larger copy.
func remap(mapping []byte, size int) ([]byte, error) {
	larger, err := mapAnonymous(size)
	if err != nil {
		return nil, err
	}
	copy(larger, mapping)
	unmap(mapping)
	return larger, nil
}
