// Package jsontext parses JSON (RFC 8259) without encoding/json, which would make up half of what a page downloads. A
// Scanner validates text without building values. Parse builds a tree of Values, and is meant for small texts.
//
// Scanner and Parse accept untrusted input: they are strict, limit nesting, never panic, and report what is wrong and
// where.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package jsontext
