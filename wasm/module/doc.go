// Package module compiles and optimizes hyroute.wasm. It is the only place that defines the build flags and steps.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package module
