//go:build linux

package main

import (
	"fmt"
	"strings"
)

// printHead begins a Markdown table below a caption.
func printHead(caption string, columns ...string) {
	fmt.Printf("\n%s\n\n", caption)
	printRow(columns...)
	fmt.Println(strings.Repeat("|---", len(columns)) + "|")
}

func printRow(cells ...string) { fmt.Println("| " + strings.Join(cells, " | ") + " |") }

// number has three significant digits or more, and no exponent if it is large.
func number(value float64) string {
	if value >= 100 {
		return fmt.Sprintf("%.0f", value)
	}
	return fmt.Sprintf("%.3g", value)
}

// ratio is empty if it would mean nothing.
func ratio(value, base float64) string {
	if base <= 0 {
		return ""
	}
	return fmt.Sprintf("%.2f", value/base)
}

// versus is ratio for a table whose first subject is the current binary, which is not compared with itself.
func versus(subject int, current, other float64) string {
	if subject == 0 {
		return ""
	}
	return ratio(current, other)
}
