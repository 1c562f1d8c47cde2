package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/internal/corpus"
	"github.com/hyroute/hyroute/internal/textfile"
)

type replay struct {
	core    string
	print   bool
	command *cobra.Command
}

func replayCommand() *cobra.Command {
	r := &replay{}
	c := &cobra.Command{
		Use:   "replay FILE...",
		Short: "Replay trace files and report differences from the recorded output",
		Long: "Replay trace files and report differences from the recorded output.\n" +
			"Traces come from --trace, the trace option of a client, or scenarios/ in the source tree.\n" +
			"The exit code is 0 if all output matches.",
		Example: "  hyroute listen --trace today.txt\n  hyroute replay today.txt\n  hyroute replay today.txt --machine wasm",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usageError{
					fmt.Errorf("%s takes one or more trace files\nSee: %s --help", c.CommandPath(), c.CommandPath()),
				}
			}
			return nil
		},
		RunE: func(c *cobra.Command, files []string) error {
			r.command = c
			return r.run(files)
		},
	}
	c.Flags().StringVar(&r.core, "machine", "linked",
		"`core` to run: linked (built in), wasm (the module that pages load) or a .wasm file")
	c.Flags().BoolVar(&r.print, "print", false, "print the core's output instead of comparing it")
	return c
}

func (r *replay) run(files []string) error {
	maker, err := r.maker()
	if err != nil {
		return err
	}
	out := r.command.OutOrStdout()
	failed := 0
	for _, name := range files {
		text, err := textfile.Read(name)
		if err != nil {
			return err
		}
		s, err := corpus.Parse(name, string(text))
		switch {
		case err != nil:
		case r.print:
			if err = s.Bless(maker); err == nil {
				fmt.Fprint(out, s.Format())
			}
		default:
			err = s.Play(maker)
		}
		if err != nil {
			failed++
			fmt.Fprintln(out, err)
		}
	}
	if !r.print {
		fmt.Fprintf(out, "%d as recorded, %d different\n", len(files)-failed, failed)
	}
	if failed > 0 {
		return errors.New("the output differs from the recording")
	}
	return nil
}

func (r *replay) maker() (corpus.Maker, error) {
	switch {
	case r.core == "linked":
		return corpus.Native(), nil
	case strings.HasSuffix(r.core, ".wasm"):
		module, err := os.ReadFile(r.core)
		if err != nil {
			return corpus.Maker{}, err
		}
		return corpus.Wazero(module), nil
	case r.core == "wasm":
		files, err := pageFiles("")
		if err != nil {
			return corpus.Maker{}, err
		}
		module, err := fs.ReadFile(files, "hyroute.wasm")
		if err != nil {
			return corpus.Maker{}, err
		}
		return corpus.Wazero(module), nil
	}
	return corpus.Maker{}, usageError{fmt.Errorf("--machine must be linked, wasm or a .wasm file, got %q", r.core)}
}
