// Package selector parses and evaluates JMS message selectors: SQL conditions with three-valued logic. The size of a
// selector and the work of one evaluation are bounded, because clients supply both the selector and the message.
//
// [Parse] returns a [Selector], which reads each [Value] of a message from a [Source]. A Selector is immutable, so the
// package needs no locks.
package selector
