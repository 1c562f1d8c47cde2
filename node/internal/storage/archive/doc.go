// Package archive reads and writes the file of hyroute export and import (docs/internals/stored-formats.md). It holds
// one record in memory at a time, and never seeks.
//
// A Writer or a Reader is for one goroutine.
package archive
