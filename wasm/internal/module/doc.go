// Package module compiles and optimizes hyroute.wasm. It is the only place that defines the build flags and steps.
package module
