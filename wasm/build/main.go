// Command build builds hyroute.wasm as it is released.
//
//	go run ./wasm/build [-tags LIST] [-raw] [-program PACKAGE] bin/hyroute.wasm
package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hyroute/hyroute/wasm/internal/module"
)

func main() {
	tags := flag.String("tags", "", "comma-separated build tags")
	raw := flag.Bool("raw", false, "leave the linker's output unprocessed, with file names and lines in tracebacks")
	program := flag.String("program", module.Core, "main package to build")
	flag.Parse()
	if flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "usage: build [-tags LIST] [-raw] [-program PACKAGE] FILE")
		os.Exit(2)
	}
	if err := build(flag.Arg(0), *program, *tags, *raw); err != nil {
		fmt.Fprintf(os.Stderr, "build: %v\n", err)
		os.Exit(1)
	}
}

func build(out, program, tags string, raw bool) error {
	wasm, err := module.Compile(program, tags)
	if err != nil {
		return err
	}
	if !raw {
		var skipped error
		wasm, skipped = module.Optimize(wasm)
		if skipped != nil {
			fmt.Fprintf(os.Stderr, "build: warning: %s works, but is larger and slower than usual: %v\n", out, skipped)
		}
	}
	if err := os.MkdirAll(filepath.Dir(out), 0o755); err != nil {
		return err
	}
	return os.WriteFile(out, wasm, 0o644)
}
