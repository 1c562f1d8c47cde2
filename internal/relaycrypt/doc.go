// Package relaycrypt encrypts session frames end to end, between two runtimes that share a node.
// docs/internals/relay-encryption.md specifies the format and the rules.
//
// An Endpoint encrypts and decrypts the frames of one runtime. Its keyring holds the runtime's prekeys and receive
// keys, and its peerTable caches the peers' prekeys and the send keys. The package does no I/O and no locking: an
// Endpoint sends through an Output, and its owner must serialize all calls.
package relaycrypt
