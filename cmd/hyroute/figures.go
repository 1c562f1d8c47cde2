package main

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/hyroute/hyroute/internal/terminal"
)

// byteSize returns a size for people, such as "1.5 MB".
func byteSize(bytes int64) string {
	if bytes < 1000 {
		return fmt.Sprint(bytes, " B")
	}
	size := float64(bytes) / 1000
	units := []string{"kB", "MB", "GB", "TB"}
	for size >= 999.95 && len(units) > 1 {
		size /= 1000
		units = units[1:]
	}
	return fmt.Sprintf("%.1f %s", size, units[0])
}

// inSeconds returns a time in milliseconds for people, such as "2m5s".
func inSeconds(ms int64) string {
	return (time.Duration(ms) * time.Millisecond).Round(time.Second).String()
}

// printTable prints rows under a header. It escapes each cell, and shows an empty one as a dash.
func printTable[Row tableRow](out io.Writer, header []string, rows []Row) error {
	w := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, strings.Join(header, "\t"))
	for _, row := range rows {
		cells := row.cells()
		for i, cell := range cells {
			cells[i] = cmp.Or(terminal.Line(cell), "-")
		}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	return w.Flush()
}
