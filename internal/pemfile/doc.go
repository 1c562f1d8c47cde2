// Package pemfile reads the keys and certificates of every setting and flag. It names the file and the line of each
// broken block, which encoding/pem skips silently.
//
// A broken block is an error only if the file has nothing else to use. Otherwise it is a fault, which the caller
// reports as a warning, because a node that can serve should start. No block is repaired, and no message holds a
// block's content. The package has no shared mutable state.
package pemfile
