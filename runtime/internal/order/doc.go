// Package order provides sorting and binary search for the core. It is deliberately not generic: package slices is
// compiled once per element type, which would add 90 KB to the WebAssembly module.
package order
