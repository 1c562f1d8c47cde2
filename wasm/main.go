// Command wasm is hyroute.wasm: the core, with the exports that ABI.md describes. It is a WASI reactor: the host calls
// _initialize once, and never calls main.
package main

import _ "github.com/hyroute/hyroute/wasm/internal/exports"

func main() {
	println("this is a module for WebAssembly: GOOS=wasip1 GOARCH=wasm go build -buildmode=c-shared ./wasm")
}
