// Package policy parses and evaluates the rules that an application gives its runtime (docs/policy.md). Rules decide
// whether a message may pass, which path it may take, which peers may connect directly, and which nodes may be used.
//
// The language is that of the reTHINK runtime: each rule has a condition, a decision and a priority, and an algorithm
// combines the rules. Read returns a Set, which is immutable. Set.Decide answers a Question from Facts.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package policy
