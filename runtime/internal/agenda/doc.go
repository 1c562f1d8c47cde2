// Package agenda provides Agenda, a timer queue ordered by due time. An ID breaks ties, so the order never depends on
// the order of insertion. An Agenda is not safe for concurrent use.
package agenda
