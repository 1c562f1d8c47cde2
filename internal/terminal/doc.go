// Package terminal escapes text from other programs so that it stays text when printed: it cannot move the cursor,
// change colours, reverse the writing direction, or forge a line or column.
package terminal
