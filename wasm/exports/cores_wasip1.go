package exports

import "github.com/hyroute/hyroute/wasm/door"

var cores door.Cores

// Select makes the following calls apply to another core.
//
//go:wasmexport select
func Select(number int32) { cores.Select(&port, number) }

// Close frees the selected core.
//
//go:wasmexport close
func Close() { port.Close() }
