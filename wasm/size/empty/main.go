// Command empty is the smallest module that Go can build. It is the baseline for the size of hyroute.wasm.
package main

func main() { println() }
