// Package agenda provides Agenda, a timer queue ordered by due time. An ID breaks ties, so the order never depends on
// the order of insertion. An Agenda is not safe for concurrent use.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package agenda
