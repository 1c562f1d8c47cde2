// Package names interns strings as small numbers, so that data about very many strings can be kept in flat arrays. A
// Table stores its strings without pointers for the garbage collector to scan, and grows in small steps (extendible
// hashing), so no call has to rehash all of them. A Table is not safe for concurrent use.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package names
