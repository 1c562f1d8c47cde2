// Package cborvalue converts between Go values and the CBOR that JavaScript clients use for values that JSON cannot
// hold (docs/values.md).
package cborvalue
